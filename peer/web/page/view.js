// Shows the model. All texts of hosts and guests are put in as text nodes, never as HTML.
import { $, button, cpus, date, keep, make, memory, pastRow, percent, prose, put, span, time } from "/elements.js";
import { openGuest, showGuest, stateOf } from "/guest.js";
import { drawLoad, peaks, together } from "/load.js";
import { byName, many, names } from "/model.js";
import { drawTimeline } from "/timeline.js";

// So many items of each list are shown until the reader asks for all. The button for that is "more-" and the list's name.
const FOLDS = { issues: 12, environments: 8, hosts: 60, protected: 4, replicas: 6, past: 10, guests: 40 };
const unfolded = new Set();

// The items that are shown, in their order. rank: which ones stay, the lowest first.
function fold(list, items, rank = () => 0) {
  const whole = unfolded.has(list), long = items.length > FOLDS[list];
  $(`more-${list}`).hidden = !long;
  $(`more-${list}`).setAttribute("aria-expanded", whole);
  put($(`more-${list}`), whole ? "Show fewer" : `Show all ${items.length}`);
  if (whole || !long) return items;
  const stay = new Set(items.toSorted((a, b) => rank(a) - rank(b)).slice(0, FOLDS[list]));
  return items.filter((x) => stay.has(x));
}

const sum = (list, of) => list.reduce((n, x) => n + (of(x) ?? 0), 0);

const COLOURS = 8;
const colours = new Map();  // environment → its colour's number, which it keeps while the page is open
function colour(environment) {
  if (!colours.has(environment)) colours.set(environment, colours.size % COLOURS);
  return `env${colours.get(environment)}`;
}
const dot = (environment) => make(`i.dot.${colour(environment)}`);

let chosen = "";  // environment: only its guests are shown
let trouble = null;  // why the page isn't live, as a sentence without its full stop

// ---- head ----

// A time of day alone would pass for today's.
const shownAt = (m) => (Date.now() / 1000 - m.at < 12 * 3600 ? time(m.at) : date(m.at));

// "this host" would be taken for the reader's own computer.
const troubleAt = (host) => `${trouble.replace("this host", () => host)}.`;

// m is null before the first answer.
function showLive(m) {
  const text = !m ? "No answer" : trouble ? `${troubleAt(m.status.host)} This is how it was at ${shownAt(m)}.` : `Live from ${m.status.host}`;
  const warnings = m?.issues.filter((i) => i.level !== "info").length;
  const mark = trouble ? "Not live – " : warnings ? `(${warnings}) ` : "";

  document.title = `${mark}${m ? `${m.status.domain} – ` : ""}Violin`;
  document.body.classList.toggle("old", Boolean(trouble));
  for (const line of [$("live"), $("guest-live")]) keep(line, [text], (t) => t, (t) => make("span", ...prose(t)));
  $("live").className = trouble ? "bad" : "good";
  $("guest-live").hidden = !trouble;
}

function showHead(m) {
  put($("domain"), m.status.domain ?? "Violin");
  put($("source"), `Violin ${m.status.version} on ${m.status.host}, ${m.status.hypervisor?.kind ?? "no hypervisor"} ${m.status.hypervisor?.version ?? ""}`);
}

function hostsFigure(m) {
  const count = (is) => m.hosts.filter(is).length;
  const answering = count((h) => h.current), asleep = count((h) => h.sleep), absent = count((h) => h.absent);
  const silent = m.hosts.length - answering - asleep - absent;
  if (answering === m.hosts.length) return [`${answering}`, "all alive"];

  const others = [silent && `${silent} silent`, asleep && `${asleep} asleep`, absent && `${absent} absent`];
  return [`${answering} of ${m.hosts.length}`, ["alive", ...others].filter(Boolean).join(", ")];
}

function guestsFigure(m) {
  const unknown = m.hosts.filter((h) => !h.current && !h.sleep && !h.witness_only).map((h) => h.name);
  const without = unknown.length ? `, without those of ${names(unknown, 2)}` : "";
  return [`${sum(m.hosts, (h) => h.count)}`, `in ${many(m.environments.length, "environment")}${without}`];
}

function showFigures(m) {
  const current = m.hosts.filter((h) => h.current);
  const all = sum(current, (h) => h.memoryAll), free = sum(current, (h) => h.memoryFree);
  const cpuAll = sum(current, (h) => h.cpuAll), cpu = sum(current, (h) => h.cpu);
  const figures = [
    ["Hosts", ...hostsFigure(m)],
    ["Guests", ...guestsFigure(m)],
    ["Memory in use", `${percent(all - free, all)} %`, `${memory(free)} free`],
    ["CPU wanted", `${percent(cpu, cpuAll)} %`, `${cpus(cpu)} of ${cpus(cpuAll)} CPUs`],
  ];
  keep($("figures"), figures, (f) => f[0], (f) => make("div", make("dt", f[0]), make("dd"), make("dd.note")), (e, f) => {
    put(e.children[1], f[1]);
    put(e.children[2], trouble ? `at ${shownAt(m)}` : f[2]);
  });
}

// ---- what needs attention, and what migrates ----

function issuesOf(m) {
  if (!m) return [{ key: trouble, level: "bad", subject: "Nothing to show.", text: troubleAt("this page's host") }];
  if (trouble) {
    const text = `Everything below is from ${shownAt(m)}. The page keeps asking.`;
    return [{ key: text, level: "bad", subject: "Not live.", text }, ...m.issues];
  }
  const well = { key: "well", level: "good", subject: "All is well.", text: "Every awake host answers, and no guest lacks anything." };
  return m.issues.length ? m.issues : [well];
}

function showIssues(issues) {
  const words = { bad: "Serious", warn: "Warning", info: "Note", good: "Good" };
  keep($("issues"), fold("issues", issues), (i) => i.key, (i) =>
    make(`li.${i.level}`, make("span.level", words[i.level]), make("p", make("bdi.name", i.subject), " ", ...prose(i.text)),
      i.command && make("span.command", ...prose(i.command)), i.detail && make("p.note", ...prose(i.detail))));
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

function showProtection(environments) {
  const facts = (e) => [e.since && `Since ${date(e.since)}.`, e.witnesses && `Witnesses: ${e.witnesses}.`, e.standbys && `Standbys: ${e.standbys}.`,
    e.leftOut && `Left out on purpose: ${e.leftOut}.`]
    .filter(Boolean).join(" ");
  const rows = fold("protected", environments, (e) => (e.name === chosen ? 0 : e.holds ? 2 : 1));
  $("protection").hidden = !environments.length;
  keep($("protected"), rows, (e) => [e.id, e.summary, facts(e), ...e.missing].join("\n"), (e) =>
    make(e.holds ? "li.holds" : "li", make("p", make("bdi.name", e.name), ` ${e.summary}.`),
      make("p.note", facts(e)), ...e.missing.map((text) => make("p.note", ...prose(text)))));
}

// ---- replicas ----

function showReplicas(replicas) {
  const states = { missed: "It has missed a round.", stopped: "Its rounds are stopped.", gone: "Its guest is gone.",
    "left-out": "It is left out on purpose." };
  const isLeftOut = (r) => r.state === "left-out";
  const isWell = (r) => (r.state === "ok" && !r.full_copy) || isLeftOut(r);
  $("replication").hidden = !replicas.length;
  keep($("replicas"), fold("replicas", replicas, (r) => (isLeftOut(r) ? 2 : isWell(r) ? 1 : 0)), (r) => r.id + r.guest, (r) =>
    make("li", make("p", make("bdi.name", r.guest), " of ", make("bdi", r.environment), make("span")), make("p.note")),
  (e, r) => {
    e.classList.toggle("holds", isWell(r));
    put(e.querySelector("span"), r.age_s == null ? ` has no point${isLeftOut(r) ? "" : " yet"}.` : `: its newest point is ${span(r.age_s)} old (${r.consistency}).`);
    put(e.lastChild, states[r.state] ?? (r.full_copy ? "Its latest round has read all data." : `A round is due every ${span(r.every_s)}.`));
  });
}

// ---- hosts ----

const BADGES = [
  [(h) => h.state === "dead", "unreachable", "bad"], [(h) => h.state === "left", "absent", "warn"],
  [(h) => !h.current && !h.absent && !h.sleep, "no answer", "warn"],
  [(h) => h.draining === "yes", "being drained", "info"], [(h) => h.draining === "drained", "drained", "info"],
  [(h) => h.saturated?.includes("uplink"), "uplink saturated", "warn"], [(h) => h.saturated?.includes("disk"), "disk saturated", "warn"],
  [(h) => h.mode === "paused", "paused", "info"], [(h) => h.mode === "observe" && !h.absent, "observes", "quiet"],
  [(h) => h.arriving > 0, "receiving", "info"], [(h) => h.witness_only, "witness only", "quiet"],
  [(h) => h.sleep, "asleep", "quiet"], [(h) => h.sleep?.waking, "being woken", "info"], [(h) => h.sleep?.failed, "did not wake", "warn"],
];

function updateHost(e, h) {
  const used = (h.memoryAll ?? 0) - (h.memoryFree ?? 0), whole = h.memoryAll || 1;
  const parts = (h.current && h.guests ? h.guests : []).map((g) => ({ key: g.uuid, env: g.environment, name: g.name, share: g.memory_mib / whole, moving: g.moving }));
  parts.sort((a, b) => (a.env === b.env ? byName(a, b) : a.env < b.env ? -1 : 1));
  const rest = used / whole - sum(parts, (p) => p.share);
  if (rest > 0.005) parts.push({ key: "rest", name: h.guests ? "dom0, the reserve, and arriving guests" : "in use", share: rest });
  e.classList.toggle("away", !h.current);
  keep(e.querySelector(".badges"), BADGES.filter((b) => b[0](h)), (b) => b[1], (b) => make(`li.${b[2]}`, b[1]));
  keep(e.querySelector(".memory"), parts, (p) => p.key, (p) => make(`i.${p.env ? colour(p.env) : "rest"}`), (i, p) => {
    i.style.width = `${100 * Math.min(p.share, 1)}%`;
    i.title = p.name;
    i.classList.toggle("moving", Boolean(p.moving));
    i.classList.toggle("thin", p.share < 0.012);  // a line between such parts would hide them
    i.classList.toggle("other", Boolean(chosen) && p.env !== chosen);
  });
  const wanted = percent(h.cpu ?? 0, h.cpuAll);
  const cpu = e.querySelector(".cpu").firstElementChild;
  cpu.style.width = `${Math.min(wanted, 100)}%`;
  cpu.className = wanted > 100 ? "bad" : wanted > 80 ? "warn" : "";
  const [ram, cores] = e.querySelectorAll("dd");
  e.title = h.sleep ? h.reason : "";
  if (h.sleep) {
    put(ram, `none of ${memory(h.sleep.memory_mib)}`);
    put(cores, `none of ${cpus(h.sleep.cpu_pct)}`);
    put(e.querySelector(".count"), `since ${new Date(1000 * h.sleep.since).toLocaleString([], { dateStyle: "short", timeStyle: "short" })}`);
    return;
  }
  const otherwise = h.witness_only ? "none for guests" : "not known";
  put(ram, h.memoryAll ? `${memory(used)} of ${memory(h.memoryAll)}` : otherwise);
  put(cores, h.cpuAll ? `${cpus(h.cpu ?? 0)} of ${cpus(h.cpuAll)}` : otherwise);
  put(e.querySelector(".count"), h.count != null ? `${h.count} guest${h.count === 1 ? "" : "s"}` : "");
}

function showHosts(hosts) {
  keep($("host-list"), fold("hosts", hosts, (h) => (h.current || h.sleep ? 1 : 0)), (h) => h.id, (h) => {
    const name = button("name", () => choose(h.name), make("bdi", h.name));
    name.title = "Show its guests";
    return make("li.host", make("h3", name), make("ul.badges"), make("span.count.note"),
      make("dl", make("dt", "Memory"), make("dd"), make("div.meter.memory"), make("dt", "CPU wanted"), make("dd"),
        make("div.meter.cpu", make("i"))));
  }, updateHost);
}

// ---- the past day ----

function showLoad(m) {
  const told = m.hosts.filter((h) => h.load.length), choice = $("load-of");
  $("load").hidden = !told.length;
  if (!told.length) return;
  keep(choice, [{ id: "", name: "all hosts" }, ...told], (h) => h.id, (h) => new Option(h.name, h.id));
  const steps = together(told.filter((h) => !choice.value || h.id === choice.value));
  const missing = choice.value ? [] : m.hosts.filter((h) => !h.load.length && !h.witness_only).map((h) => h.name);
  drawLoad($("curves"), steps, m.step, m.at);
  put($("peaks"), `${peaks(steps)}${missing.length ? ` The load of ${names(missing)} is not known.` : ""}`);
}

function showPast(m) {
  drawTimeline($("timeline"), m, (key) => {
    unfolded.add("past");
    render();
    const row = [...$("past").children].find((e) => e.dataset.key === key);
    row?.scrollIntoView({ block: "center" });
    row?.animate?.([{ background: "var(--mark)" }, {}], 1500);
  });
  keep($("past"), fold("past", m.past, (x) => (x.kind === "takeover" ? 0 : 1)), (x) => x.key, pastRow);
  if (!m.past.length) keep($("past"), [""], () => "empty", () => make("li.empty", "No guest has migrated or failed over."));
}

// ---- guests ----

let sorted = "name", downwards = false;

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

function showGuests(m) {
  const words = $("filter").value.toLowerCase().split(/\s+/).filter(Boolean);
  const all = inOrder(m.guests.filter((g) => (!chosen || g.environment === chosen) &&
    words.every((w) => [g.name, g.environment ?? "", g.host].some((t) => t.toLowerCase().includes(w)))));
  const rows = fold("guests", all);
  keep($("guest-rows"), rows, (g) => g.uuid, (g) => {
    const name = button("guest", () => openGuest(model, g.uuid), make("bdi.name", g.name));
    name.setAttribute("aria-haspopup", "dialog");
    const row = make("tr", make("th", name), make("td.env", g.environment && dot(g.environment), make("bdi", g.environment ?? "–")),
      make("td.at", make("bdi")), make("td.number"), make("td.number"), make("td.state"));
    row.firstChild.scope = "row";
    return row;
  }, (row, g) => {
    const [text, level] = stateOf(g), [, , host, ram, cpu, state] = row.children;
    if (host.textContent !== g.host) {
      if (host.textContent) host.animate?.([{ background: "var(--mark)" }, {}], 4000);
      put(host.firstChild, g.host);
    }
    put(ram, g.old ? "–" : memory(g.memory_mib));
    put(cpu, g.old ? "–" : cpus(g.wants_pct));
    put(state, text);
    state.className = `state ${level}`;
  });
  $("no-guests").hidden = m.guests.length > 0;
  $("guest-table").hidden = !m.guests.length;
  put($("shown"), all.length === m.guests.length ? "" : `${all.length} of ${m.guests.length}${chosen && `, only ${chosen}`}`);
  for (const b of document.querySelectorAll("[data-sort]"))
    b.parentElement.setAttribute("aria-sort", b.dataset.sort !== sorted ? "none" : downwards ? "descending" : "ascending");
}

// Of many environments, the largest stay.
function showEnvironments({ environments, incomplete }) {
  const rows = fold("environments", environments, (e) => (e.name === chosen ? -Number.MAX_VALUE : -e.memory));
  keep($("environments"), rows, (e) => e.name, (e) => button("env", () => {
    chosen = chosen === e.name ? "" : e.name;
    render();
  }, dot(e.name), make("bdi", e.name), make("span.note")), (b, e) => {
    put(b.lastChild, `${incomplete ? "at least " : ""}${many(e.guests, "guest")}, ${memory(e.memory)}`);
    b.setAttribute("aria-pressed", chosen === e.name);
  });
}

// ---- all of it ----

let model = null;

function render() {
  if (!model && !trouble) return;
  $("attention").hidden = false;
  showLive(model);
  showIssues(issuesOf(model));
  if (!model) return;

  for (const id of ["figures", "hosts", "migrations", "guests"]) $(id).hidden = false;
  for (const e of model.environments) colour(e.name);
  showHead(model);
  showFigures(model);
  showMoves(model.moves);
  showHosts(model.hosts);
  showProtection(model.protection);
  showReplicas(model.status.replicas ?? []);
  showLoad(model);
  showPast(model);
  showEnvironments(model);
  showGuests(model);
  showGuest(model);
}

export function show(m, why) {
  model = m;
  trouble = why;
  render();
}

// What was shown stays, but grey.
export function showTrouble(why) {
  if (why === trouble) return;
  trouble = why;
  render();
}

function choose(host) {
  $("filter").value = host;
  chosen = "";
  render();
  $("guests").scrollIntoView();
  $("filter").focus({ preventScroll: true });
}

$("filter").addEventListener("input", render);
$("load-of").addEventListener("change", render);
for (const list of Object.keys(FOLDS))
  $(`more-${list}`).addEventListener("click", (e) => {
    const folds = unfolded.delete(list);
    if (!folds) unfolded.add(list);
    render();
    if (folds) e.target.scrollIntoView({ block: "nearest" });
  });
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
new ResizeObserver(() => model && showLoad(model)).observe($("load-title"));
