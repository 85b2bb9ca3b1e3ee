// Shows the model. All texts of hosts and guests are put in as text nodes, never as HTML.
import { drawTimeline } from "/timeline.js";
import { byName } from "/model.js";

const $ = (id) => document.getElementById(id);
const PAST_ROWS = 10;
const GUEST_ROWS = 40;
const HOST_CARDS = 60;

// ---- making elements, and keeping those that stay ----

// make("p.note", "text", child …)
function make(kind, ...children) {
  const [tag, ...classes] = kind.split(".");
  const element = document.createElement(tag);
  element.className = classes.join(" ");
  element.append(...children.filter((c) => c != null));
  return element;
}

// Sentences of the program have commands between backquotes.
const prose = (text) => (text ?? "").split("`").map((part, i) => (i % 2 ? make("code", part) : part));

const put = (element, text) => {
  if (element.textContent !== text) element.textContent = text;
};

// One child for each item, in their order. A child stays the same element as long as its item's key does, so that the focus,
// the selection and transitions outlive an update.
function keep(parent, items, key, create, update) {
  const have = new Map([...parent.children].map((c) => [c.dataset.key, c]));
  let at = parent.firstElementChild;
  for (const item of items) {
    const name = key(item);
    let child = have.get(name);
    have.delete(name);
    if (!child) {
      child = create(item);
      child.dataset.key = name;
    }
    update?.(child, item);
    if (child === at) at = at.nextElementSibling;
    else parent.insertBefore(child, at);
  }
  for (const child of have.values()) child.remove();
}

// ---- figures ----

const memory = (mib) => (mib >= 10485760 ? `${Math.round(mib / 1048576)} TiB` : mib >= 1024 ? `${(mib / 1024).toFixed(mib < 10240 ? 1 : 0)} GiB` : `${Math.round(mib)} MiB`);
const cpus = (pct) => (pct / 100).toFixed(pct < 995 ? 1 : 0);
const percent = (part, whole) => (whole > 0 ? Math.round((100 * part) / whole) : 0);
const clock = new Intl.DateTimeFormat(undefined, { hour: "2-digit", minute: "2-digit", hourCycle: "h23" });
const time = (at) => clock.format(new Date(at * 1000));
const sum = (list, of) => list.reduce((n, x) => n + (of(x) ?? 0), 0);

const COLOURS = 8;
const colours = new Map();  // environment → its colour's number, which it keeps while the page is open
function colour(environment) {
  if (!colours.has(environment)) colours.set(environment, colours.size % COLOURS);
  return `env${colours.get(environment)}`;
}
const dot = (environment) => make(`i.dot.${colour(environment)}`);

let chosen = "";  // environment: only its guests are shown

// ---- head ----

function showHead(m) {
  const bad = m.issues.filter((i) => i.level !== "info").length;
  put($("domain"), m.status.domain ?? "Violin");
  document.title = `${bad ? `(${bad}) ` : ""}${m.status.domain ?? ""} – Violin`;
  put($("live"), `Live from ${m.status.host}`);
  $("live").className = "good";
  document.body.classList.remove("old");
  put($("source"), `Violin ${m.status.version} on ${m.status.host}, ${m.status.hypervisor?.kind ?? "no hypervisor"} ${m.status.hypervisor?.version ?? ""}`);
}

function showFigures(m) {
  const alive = m.hosts.filter((h) => h.alive);
  const all = sum(alive, (h) => h.memoryAll), free = sum(alive, (h) => h.memoryFree);
  const cpuAll = sum(alive, (h) => h.cpuAll), cpu = sum(alive, (h) => h.cpu);
  const asleep = m.hosts.filter((h) => h.sleep).length;
  const figures = [
    ["Hosts", alive.length === m.hosts.length ? `${alive.length}` : `${alive.length} of ${m.hosts.length}`, alive.length === m.hosts.length ? "all alive" : asleep ? `alive, ${asleep} asleep` : "alive"],
    ["Guests", `${sum(m.hosts, (h) => h.count)}`, `in ${m.environments.length} environment${m.environments.length === 1 ? "" : "s"}`],
    ["Memory in use", `${percent(all - free, all)} %`, `${memory(free)} free`],
    ["CPU wanted", `${percent(cpu, cpuAll)} %`, `${cpus(cpu)} of ${cpus(cpuAll)} CPUs`],
  ];
  keep($("figures"), figures, (f) => f[0], (f) => make("div", make("dt", f[0]), make("dd"), make("dd.note")), (e, f) => {
    put(e.children[1], f[1]);
    put(e.children[2], f[2]);
  });
}

// ---- what needs attention, and what migrates ----

function showIssues(issues) {
  const well = { key: "well", level: "good", subject: "All is well.", text: "Every awake host answers, and no guest lacks anything." };
  const words = { bad: "Serious", warn: "Warning", info: "Note", good: "Good" };
  keep($("issues"), issues.length ? issues : [well], (i) => i.key, (i) =>
    make(`li.${i.level}`, make("span.level", words[i.level]), make("p", make("bdi.name", i.subject), " ", ...prose(i.text)),
      i.command && make("code.command", i.command), i.detail && make("p.note", ...prose(i.detail))));
}

function showMoves(moves) {
  $("moving").hidden = !moves.length;
  keep($("moves"), moves, (m) => m.key, (m) => make("li",
    make("p", make("bdi.name", m.guest), " from ", make("bdi", m.from), " to ", make("bdi", m.to)),
    make("progress"), make("span.number"), make("p.note", ...prose(m.why))),
  (e, m) => {
    const bar = e.querySelector("progress"), done = Math.min((m.bytes ?? 0) / 1048576 / (m.memory_mib || 1), 0.99);
    bar.max = 1;
    bar.value = done;
    bar.setAttribute("aria-label", `${m.guest}: memory that has been copied`);
    put(e.querySelector(".number"), `${Math.round(100 * done)} % of ${memory(m.memory_mib)}`);
  });
}

// ---- protection ----

const date = new Intl.DateTimeFormat(
    undefined, {dateStyle : "medium", timeStyle : "short", hourCycle : "h23"});

function showProtection(environments)
{
    $("protection").hidden = !environments.length;
    const facts = (e) => [e.since && `Since ${date.format(e.since * 1000)}.`,
                          e.witnesses && `Witnesses: ${e.witnesses}.`,
                          e.standbys && `Standbys: ${e.standbys}.`]
                             .filter(Boolean)
                             .join(" ");
    keep($("protected"), environments, (e) => [e.id, e.summary, facts(e), ...e.missing].join("\n"),
         (e) => make(
             e.holds ? "li.holds" : "li", make("p", make("bdi.name", e.name), ` ${e.summary}.`),
             make("p.note", facts(e)), ...e.missing.map((text) => make("p.note", ...prose(text)))));
}

// ---- hosts ----

const BADGES = [
  [(h) => h.state === "dead", "unreachable", "bad"], [(h) => h.state === "suspect", "no answer", "warn"],
  [(h) => h.draining === "yes", "being drained", "info"], [(h) => h.draining === "drained", "drained", "info"],
  [(h) => h.saturated?.includes("uplink"), "uplink saturated", "warn"], [(h) => h.saturated?.includes("disk"), "disk saturated", "warn"],
  [(h) => h.mode === "paused", "paused", "info"], [(h) => h.mode === "observe", "observes", "quiet"],
  [(h) => h.arriving > 0, "receiving", "info"], [(h) => h.witness_only, "witness only", "quiet"],
  [(h) => h.sleep, "asleep", "quiet"], [(h) => h.sleep?.waking, "being woken", "info"], [(h) => h.sleep?.failed, "did not wake", "warn"],
];

function updateHost(e, h) {
  const used = (h.memoryAll ?? 0) - (h.memoryFree ?? 0), whole = h.memoryAll || 1;
  const parts = (h.guests ?? []).map((g) => ({ key: g.uuid, env: g.environment, name: g.name, share: g.memory_mib / whole, moving: g.moving }));
  parts.sort((a, b) => (a.env === b.env ? byName(a, b) : a.env < b.env ? -1 : 1));
  const rest = used / whole - sum(parts, (p) => p.share);
  if (rest > 0.005) parts.push({ key: "rest", name: h.guests ? "kept or promised" : "in use", share: rest });
  e.classList.toggle("away", !h.alive);
  keep(e.querySelector(".badges"), BADGES.filter((b) => b[0](h)), (b) => b[1], (b) => make(`li.${b[2]}`, b[1]));
  keep(e.querySelector(".memory"), parts, (p) => p.key, (p) => make(`i.${p.env ? colour(p.env) : "rest"}`), (i, p) => {
    i.style.width = `${100 * Math.min(p.share, 1)}%`;
    i.title = p.name;
    i.classList.toggle("moving", Boolean(p.moving));
    i.classList.toggle("other", Boolean(chosen) && p.env !== chosen);
  });
  const wanted = percent(h.cpu ?? 0, h.cpuAll);
  const cpu = e.querySelector(".cpu").firstElementChild;
  cpu.style.width = `${Math.min(wanted, 100)}%`;
  cpu.className = wanted > 100 ? "bad" : wanted > 80 ? "warn" : "";
  const [ram, cores] = e.querySelectorAll("dd"), known = h.state !== "dead";
  e.title = h.sleep ? h.reason : "";
  if (h.sleep) {
    put(ram, `none of ${memory(h.sleep.memory_mib)}`);
    put(cores, `none of ${cpus(h.sleep.cpu_pct)}`);
    put(e.querySelector(".count"), `since ${new Date(1000 * h.sleep.since).toLocaleString([], { dateStyle: "short", timeStyle: "short" })}`);
    return;
  }
  const otherwise = h.witness_only ? "none for guests" : "not known";
  put(ram, known && h.memoryAll ? `${memory(used)} of ${memory(h.memoryAll)}` : otherwise);
  put(cores, known && h.cpuAll ? `${cpus(h.cpu ?? 0)} of ${cpus(h.cpuAll)}` : otherwise);
  put(e.querySelector(".count"), known && h.count != null ? `${h.count} guest${h.count === 1 ? "" : "s"}` : "");
}

let wholeHosts = false;

function showHosts(hosts) {
  more($("more-hosts"), hosts.length > HOST_CARDS && !wholeHosts, `Show all ${hosts.length}`);
  keep($("host-list"), wholeHosts ? hosts : hosts.slice(0, HOST_CARDS), (h) => h.id, (h) => {
    const name = make("button.name", make("bdi", h.name));
    name.type = "button";
    name.title = "Show its guests";
    name.addEventListener("click", () => choose(h.name));
    return make("li.host", make("h3", name), make("ul.badges"), make("span.count.note"),
      make("dl", make("dt", "Memory"), make("dd"), make("div.meter.memory"), make("dt", "CPU wanted"), make("dd"),
        make("div.meter.cpu", make("i"))));
  }, updateHost);
}

// ---- the past day ----

let wholePast = false;

function showPast(m) {
  const rows = wholePast ? m.past : m.past.slice(0, PAST_ROWS);
  const failed = (x) => x.kind === "failed";
  drawTimeline($("timeline"), m, (key) => {
    wholePast = true;
    render();
    const row = [...$("past").children].find((e) => e.dataset.key === key);
    row?.scrollIntoView({ block: "center" });
    row?.animate?.([{ background: "var(--mark)" }, {}], 1500);
  });
  keep($("past"), rows, (x) => x.key, (x) => {
    const took = [x.duration_s && `took ${x.duration_s.toFixed(1)} s`, x.pause_s && `paused for ${x.pause_s.toFixed(2)} s`].filter(Boolean).join(", ");
    const when = make("time", time(x.at));
    when.dateTime = new Date(x.at * 1000).toISOString();
    return make(failed(x) ? "li.failed" : "li", when,
      make("p", make("bdi.name", x.guest), failed(x) ? " did not go from " : " from ", make("bdi", x.from), " to ", make("bdi", x.to)),
      make("p.note", ...prose([x.why, took].filter(Boolean).join("; "))));
  });
  if (!m.past.length) keep($("past"), [""], () => "empty", () => make("li.empty", "No guest has migrated."));
  more($("more-past"), m.past.length > PAST_ROWS && !wholePast, `Show all ${m.past.length}`);
}

// ---- guests ----

let sorted = "name", downwards = false, wholeList = false;

const SORTS = {
    name : (g) => g.name,
    environment : (g) => g.environment ?? "",
    host : (g) => g.host,
    memory : (g) => -g.memory_mib,
    cpu : (g) => -g.wants_pct,
    note : (g) => (g.short_of || g.old || g.protection?.holds === false ? 0
                   : g.moving                                           ? 1
                   : !g.running                                         ? 2
                   : g.movable                                          ? 4
                                                                        : 3),
};

function inOrder(guests) {
  const of = SORTS[sorted], sign = downwards ? -1 : 1;
  return guests.toSorted((a, b) => {
    const x = of(a), y = of(b);
    return sign * (typeof x === "number" ? x - y : byName({ name: x }, { name: y })) || byName(a, b);
  });
}

function stateOf(g) {
  if (g.old) return ["its host doesn't answer", "quiet"];
  if (g.moving) return ["migrates", "info"];
  if (g.short_of) return [`lacks ${g.short_of}`, "warn"];
  if (!g.running) return ["doesn't run", "quiet"];
  if (g.protection)
      return g.protection.holds ? [ `protected by ${g.protection.standbys.join(", ")}`, "quiet" ]
                                : [ "not protected", "warn" ];
  if (!g.movable) return [`stays here: ${obstaclesOf(g)}`, "quiet"];
  return [g.pause_s ? `migrates with a pause of about ${g.pause_s} s` : "", "quiet"];
}

function obstaclesOf(g) {
  if (g.obstacles?.length) return g.obstacles.map((o) => (o.remedy ? `${o.what} (${o.remedy})` : o.what)).join("; ");
  return g.several_obstacles ? `${g.why_not}; \`violin guests\` on its host shows more` : g.why_not;
}

function showGuests(m) {
  const words = $("filter").value.toLowerCase().split(/\s+/).filter(Boolean);
  const all = inOrder(m.guests.filter((g) => (!chosen || g.environment === chosen) &&
    words.every((w) => [g.name, g.environment ?? "", g.host].some((t) => t.toLowerCase().includes(w)))));
  const rows = wholeList ? all : all.slice(0, GUEST_ROWS);
  keep($("guest-rows"), rows, (g) => g.uuid, (g) => {
    const row = make("tr", make("th", make("bdi.name", g.name)), make("td.env", g.environment && dot(g.environment), make("bdi", g.environment ?? "–")),
      make("td.at", make("bdi")), make("td.number"), make("td.number"), make("td.state"));
    row.firstChild.scope = "row";
    return row;
  }, (row, g) => {
    const [text, level] = stateOf(g), [, , host, ram, cpu, state] = row.children;
    if (host.textContent !== g.host) {
      if (host.textContent) host.animate?.([{ background: "var(--mark)" }, {}], 4000);
      put(host.firstChild, g.host);
    }
    put(ram, memory(g.memory_mib));
    put(cpu, cpus(g.wants_pct));
    put(state, text);
    state.className = `state ${level}`;
  });
  $("no-guests").hidden = m.guests.length > 0;
  $("guest-table").hidden = !m.guests.length;
  put($("shown"), all.length === m.guests.length ? "" : `${all.length} of ${m.guests.length}${chosen && `, only ${chosen}`}`);
  more($("more-guests"), all.length > rows.length, `Show all ${all.length}`);
  for (const b of document.querySelectorAll("[data-sort]"))
    b.parentElement.setAttribute("aria-sort", b.dataset.sort !== sorted ? "none" : downwards ? "descending" : "ascending");
}

function showEnvironments({ environments, unasked }) {
  keep($("environments"), environments, (e) => e.name, (e) => {
    const button = make("button.env", dot(e.name), make("bdi", e.name), make("span.note"));
    button.type = "button";
    button.addEventListener("click", () => {
      chosen = chosen === e.name ? "" : e.name;
      render();
    });
    return button;
  }, (b, e) => {
    put(b.lastChild, `${unasked ? "at least " : ""}${e.guests} guest${e.guests === 1 ? "" : "s"}, ${memory(e.memory)}`);
    b.setAttribute("aria-pressed", chosen === e.name);
  });
}

function more(button, wanted, text) {
  button.hidden = !wanted;
  put(button, text);
}

// ---- all of it ----

let model = null;

function render() {
  if (!model) return;
  for (const id of ["figures", "attention", "hosts", "migrations", "guests"]) $(id).hidden = false;
  for (const e of model.environments) colour(e.name);
  showHead(model);
  showFigures(model);
  showIssues(model.issues);
  showMoves(model.moves);
  showHosts(model.hosts);
  showProtection(model.protection);
  showPast(model);
  showEnvironments(model);
  showGuests(model);
}

export function show(m) {
  model = m;
  render();
}

// What was shown stays, but pale.
export function showTrouble(text) {
  if (!model) {
    $("attention").hidden = false;
    showIssues([{ key: text, level: "bad", subject: "Nothing to show.", text }]);
    text = "No answer";
  } else document.body.classList.add("old");
  put($("live"), model ? `${text} This is how it was at ${time(model.at)}.` : text);
  $("live").className = "bad";
}

function choose(host) {
  $("filter").value = host;
  chosen = "";
  render();
  $("guests").scrollIntoView();
  $("filter").focus({ preventScroll: true });
}

$("filter").addEventListener("input", render);
$("more-hosts").addEventListener("click", () => { wholeHosts = true; render(); });
$("more-past").addEventListener("click", () => { wholePast = true; render(); });
$("more-guests").addEventListener("click", () => { wholeList = true; render(); });
for (const b of document.querySelectorAll("[data-sort]"))
  b.addEventListener("click", () => {
    downwards = sorted === b.dataset.sort && !downwards;
    sorted = b.dataset.sort;
    render();
  });
document.addEventListener("keydown", (e) => {
  if (e.key === "/" && !e.ctrlKey && !e.metaKey && !e.altKey && document.activeElement !== $("filter")) {
    e.preventDefault();
    $("filter").focus();
  }
});
new ResizeObserver(() => model && showPast(model)).observe($("timeline"));
