// A guest's state in a few words, and the dialog with all that is known of one guest.
import { chosen, undo } from "/choices.js";
import { $, cpus, date, keep, make, memory, pastRow, prose, put, span, time } from "/elements.js";
import { isLeftToXl } from "/guests.js";

const PAST_ROWS = 5;

function obstaclesOf(g) {
  if (g.obstacles?.length) return g.obstacles.map((o) => (o.remedy ? `${o.what} (${o.remedy})` : o.what)).join("; ");
  return g.several_obstacles ? `${g.why_not}; \`violin guests\` on ${g.host} shows more` : g.why_not;
}

const forWhom = (g) => (g.parkedFor ? ` for ${g.parkedFor}` : "");

// [text, level]
export function stateOf(g) {
  if (g.old) return [g.absent ? "its host is absent" : "its host doesn't answer", g.absent ? "warn" : "quiet"];
  if (g.state === "migrating") return ["migrates", "info"];
  if (isLeftToXl(g)) return ["off, only `xl create` starts it", "quiet"];
  if (g.status?.reason === "saved") return [g.state === "off" ? `saved${forWhom(g)}` : "is being saved", "info"];
  if (g.state !== "running") return g.status?.reason === "crashed" ? [`${g.state}, has crashed`, "warn"] : [g.state, "quiet"];
  if (g.parked) return [`parked${forWhom(g)}`, "info"];
  if (g.short_of) return [`lacks ${g.short_of}`, "warn"];
  if (g.protection) return g.protection.holds ? [`runs, protected by ${g.protection.standbys.join(", ")}`, "quiet"] : ["runs, not protected", "warn"];
  if (g.movable === false) return [`runs, can't migrate: ${obstaclesOf(g)}`, "quiet"];
  return [g.pause_s ? `runs, would migrate with a pause of about ${g.pause_s} s` : "runs", "quiet"];
}

// Only the host on which a guest was started knows when that was.
function uptimeOf(g, past, now) {
  if (g.state !== "running") return null;
  if (g.details?.started) return `${span(now - g.details.started)}, since ${date(g.details.started)}`;
  const came = past.find((x) => x.to === g.host && (x.kind === "moved" || x.kind === "arrived"));
  return came ? `since before ${time(came.at)}, when it migrated to ${g.host}` : "not known";
}

// Of a guest that is off, abroad, or on a host whose load wasn't asked for.
function listedFactsOf(g) {
  const when = g.at_start ? " at its next start" : "";
  return [
    ["State", stateOf(g)[0]],
    [g.old ? "Last seen on" : "Host", g.host],
    ["Environment", g.environment ?? "none"],
    ["Addresses", g.addresses?.join(", ")],
    ["Memory", g.memory_mib && `${memory(g.memory_mib)}${when}`],
    ["CPUs", g.vcpus && `${g.vcpus}${when}`],
    ["UUID", g.uuid],
  ].filter((f) => f[1]);
}

// [name, text], without those that don't apply.
function factsOf(g, past, now) {
  const d = g.details, p = g.protection, untold = `${g.host} has not told yet`;
  if (g.wants_mib == null) return listedFactsOf(g);
  return [
    ["State", stateOf(g)[0]],
    ["Host", g.host],
    ["Environment", g.environment ?? "none"],
    ["Uptime", uptimeOf(g, past, now)],
    ["Addresses", d ? d.addresses.join(", ") || "none seen" : untold],
    ["MAC addresses", d?.macs.join(", ")],
    ["Memory", `has ${memory(g.memory_mib)}, should have ${memory(g.wants_mib)}, may have ${memory(g.max_mib)}`],
    ["Memory in use", !d ? untold : d.memory_used_mib != null ? memory(d.memory_used_mib) : "the guest doesn't report it"],
    ["Memory pressure", d?.memory_pressure_pct != null && `stalled ${d.memory_pressure_pct} % of the time; refaults ${d.refault_kib_s} KiB/s`],
    ["OOM kills", d?.oom_kills && `${d.oom_kills} since it booted`],
    ["CPUs", [d && `has ${d.vcpus}`, d?.cpu_used_pct != null && `uses ${cpus(d.cpu_used_pct)}`, `wants ${cpus(g.wants_pct)}`].filter(Boolean).join(", ")],
    ["CPU wait", d?.cpu_wait_pct != null && `${d.cpu_wait_pct} % of one CPU`],
    ["Disks", d?.disks_mib && `${memory(d.disks_mib)} that migrate with it`],
    ["Protection", g.leftOut ? "left out on purpose" : p && (p.holds ? `standby on ${p.standbys.join(", ")}; witnesses ${p.witnesses.join(", ")}` : p.missing)],
    ["Can't migrate", g.movable === false && obstaclesOf(g)],
    ["UUID", g.uuid],
    ["More", `\`violin explain ${g.name}\` on ${g.host}`],
  ].filter((f) => f[1]);
}

let shown = null;  // the guest of the dialog, as it was seen last

// Opens or closes the dialog, as the reader has chosen.
export function showGuest(model) {
  const now = model.guests.find((g) => g.key === chosen.guest);
  const g = (shown = now ?? (shown?.key === chosen.guest ? shown : null));
  if (!g) {
    $("guest").close();
    return;
  }

  const hasItsName = (x) => x.guest === g.name && (!x.environment || x.environment === g.environment);
  const past = model.past.filter((x) => (x.uuid ? x.uuid === g.uuid : hasItsName(x)));
  const facts = now ? factsOf(g, past, model.at) : [["State", `no host tells of it any more; it was on ${g.host}`], ["UUID", g.uuid]];
  put($("guest-name"), g.name);
  keep($("facts"), facts, (f) => f.join("\n"), (f) => make("div", make("dt", f[0]), make("dd", ...prose(f[1]))));
  keep($("guest-past"), past.slice(0, PAST_ROWS), (x) => x.key, pastRow);
  if (!$("guest").open) $("guest").showModal();
}

const close = () => undo({ guest: "" });

// The second click of a double one on a guest's name hits the dialog that the first has opened.
$("close-guest").addEventListener("click", (e) => e.detail < 2 && close());
$("guest").addEventListener("click", (e) => e.target === $("guest") && e.detail < 2 && close());  // beside it
$("guest").addEventListener("cancel", close);  // Escape
