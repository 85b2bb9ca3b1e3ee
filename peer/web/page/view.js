// Shows the model. All texts of hosts and guests are put in as text nodes, never as HTML.
import { adjust, choose, chosen, onChoice } from "/choices.js";
import { $, button, colour, cpus, date, dot, keep, make, memory, pastRow, percent, prose, put, putProse, span, time } from "/elements.js";
import { showGuest, stateOf } from "/guest.js";
import { showJobs } from "/jobs.js";
import { drawLoad, peaks, together } from "/load.js";
import { byName, many, names } from "/model.js";
import { drawTimeline } from "/timeline.js";

// So many items of each list are shown until the reader asks for all. The button for that is "more-" and the list's name.
const FOLDS = { issues: 12, environments: 8, hosts: 60, jobs: 6, groups: 5, protected: 4, replicas: 6, past: 10, guests: 40 };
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

let trouble = null;  // why the page isn't live, as a sentence without its full stop

// ---- head ----

// A time of day alone would pass for today's.
const shownAt = (m) => (Date.now() / 1000 - m.at < 12 * 3600 ? time(m.at) : date(m.at));

// "this host" would be taken for the reader's own computer.
const troubleAt = (host) => `${trouble.replace("this host", () => host)}.`;

// m is null before the first answer.
function showLive(m) {
  const text = !m ? "No answer" : trouble ? `${troubleAt(m.status.host)} This is how it was at ${shownAt(m)}.` : `Live from ${m.status.host}`;
  const warnings = m?.issues.filter((i) => i.level === "bad" || i.level === "warn").length;
  const mark = trouble ? "Not live – " : warnings ? `(${warnings}) ` : "";

  document.title = `${mark}${m ? `${m.status.domain} – ` : ""}Violin`;
  document.body.classList.toggle("old", Boolean(trouble));
  for (const line of [$("live"), $("guest-live")]) putProse(line, text);
  $("live").className = trouble ? "bad" : "good";
  $("guest-live").hidden = !trouble;
}

function showHead(m) {
  put($("domain"), m.status.domain ?? "Violin");
  put($("source"), `Violin ${m.status.version} on ${m.status.host}, ${m.status.hypervisor?.kind ?? "no hypervisor"} ${m.status.hypervisor?.version ?? ""}`);
}

// A heading's mark names, in `data-parts`, the parts of the answer that its section shows.
function showAges({ parts }) {
  for (const mark of document.querySelectorAll("[data-parts]")) {
    const its = mark.dataset.parts.split(" ").map((name) => parts[name]), late = its.filter((p) => p.late);
    const age = Math.max(...late.map((p) => p.age_s ?? Infinity));
    put(mark, Number.isFinite(age) ? `${span(age)} old` : late.length || its.some((p) => !p.complete) ? "incomplete" : "");
  }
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
  const told = m.guests.filter((g) => !g.old), off = told.filter((g) => g.state === "off").length;
  const notes = [`in ${many(m.environments.length, "environment")}`, off && `${off} off`,
    m.unlisted.length && `without those of ${names(m.unlisted.map((x) => x.host), 2)}`];
  return [`${told.length}`, notes.filter(Boolean).join(", ")];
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
  const held = m.jobs.filter((j) => !["running", "migrating", "starting"].includes(j.state)).length;
  const text = `Every awake host answers, and ${held ? many(held, "job waits for its turn", "jobs wait for their turns") : "no guest lacks anything"}.`;
  const well = { key: text, level: "good", subject: "All is well.", text };
  return m.issues.every((i) => i.level === "earlier") ? [well, ...m.issues] : m.issues;
}

function showIssues(issues) {
  const words = { bad: "Serious", warn: "Warning", info: "Note", earlier: "Earlier", good: "Good" };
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
  const rows = fold("protected", environments, (e) => (e.name === chosen.environment ? 0 : e.holds ? 2 : 1));
  $("protection").hidden = !environments.length;
  keep($("protected"), rows, (e) => [e.id, e.summary, facts(e), ...e.missing].join("\n"), (e) =>
    make(e.holds ? "li.holds" : "li", make("p", make("bdi.name", e.name), ...prose(` ${e.summary}.`)),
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

// guests: its own, if they are known.
function updateHost(e, h, guests) {
  const used = (h.memoryAll ?? 0) - (h.memoryFree ?? 0), whole = h.memoryAll || 1;
  const parts = (h.loads ?? []).map((g) => ({ key: g.uuid, env: g.environment, name: g.name, share: g.memory_mib / whole, moving: g.moving }));
  parts.sort((a, b) => (a.env === b.env ? byName(a, b) : a.env < b.env ? -1 : 1));
  const rest = used / whole - sum(parts, (p) => p.share);
  if (rest > 0.005) parts.push({ key: "rest", name: h.loads ? "dom0, the reserve, and arriving guests" : "in use", share: rest });
  e.classList.toggle("away", !h.current);
  keep(e.querySelector(".badges"), BADGES.filter((b) => b[0](h)), (b) => b[1], (b) => make(`li.${b[2]}`, b[1]));
  keep(e.querySelector(".memory"), parts, (p) => `${p.key} ${p.env}`, (p) => make(`i.${p.env ? colour(p.env) : "rest"}`), (i, p) => {
    i.style.width = `${100 * Math.min(p.share, 1)}%`;
    i.title = p.name;
    i.classList.toggle("moving", Boolean(p.moving));
    i.classList.toggle("thin", p.share < 0.012);  // a line between such parts would hide them
    i.classList.toggle("other", Boolean(chosen.environment) && p.env !== chosen.environment);
  });
  const wanted = percent(h.cpu ?? 0, h.cpuAll);
  const cpu = e.querySelector(".cpu").firstElementChild;
  cpu.style.width = `${Math.min(wanted, 100)}%`;
  const isMeant = h.hasJob && !guests?.some((g) => g.short_of?.includes("CPU") && !g.isOfJob);  // a job is to fill its CPUs
  cpu.className = isMeant ? "" : wanted > 100 ? "bad" : wanted > 80 ? "warn" : "";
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
  const off = guests?.filter((g) => g.state === "off").length;
  put(e.querySelector(".count"), guests ? `${many(guests.length - off, "guest")}${off ? `, ${off} more off` : ""}` : "");
}

function showHosts({ hosts, guests, unlisted }) {
  const isKnown = (h) => h.current && !unlisted.some((x) => x.host === h.name || x.all);
  const guestsOn = (h) => (isKnown(h) ? guests.filter((g) => g.host === h.name) : null);
  keep($("host-list"), fold("hosts", hosts, (h) => (h.current || h.sleep ? 1 : 0)), (h) => `${h.id} ${h.name}`, (h) => {
    const name = button("name", () => showOnly({ host: h.name }), make("bdi", h.name));
    name.title = "Show its guests";
    return make("li.host", make("h3", name), make("ul.badges"), make("span.count.note"),
      make("dl", make("dt", "Memory"), make("dd"), make("div.meter.memory"), make("dt", "CPU wanted"), make("dd"),
        make("div.meter.cpu", make("i"))));
  }, (e, h) => updateHost(e, h, guestsOn(h)));
}

// ---- the past day ----

function showLoad(m) {
  const told = m.hosts.filter((h) => h.load.length), choice = $("load-of");
  $("load").hidden = !told.length;
  if (!told.length) return;
  keep(choice, [{ id: "", name: "all hosts" }, ...told], (h) => h.id, (h) => new Option("", h.id), (option, h) => put(option, h.name));
  const steps = together(told.filter((h) => !choice.value || h.id === choice.value));
  const missing = choice.value ? [] : m.hosts.filter((h) => !h.load.length && !h.witness_only).map((h) => h.name);
  drawLoad($("curves"), steps, m.step, m.at);
  put($("peaks"), `${peaks(steps, m.step, m.at)}${missing.length ? ` The load of ${names(missing)} is not known.` : ""}`);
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

function urgencyOf(g) {
  if (stateOf(g)[1] === "warn" || g.old) return 0;
  if (g.state === "migrating") return 1;
  if (g.state !== "running") return 2;
  return g.movable === false ? 3 : 4;
}

const SORTS = new Map(Object.entries({
  name: (g) => g.name,
  environment: (g) => g.environment ?? "",
  host: (g) => g.host,
  memory: (g) => g.memory_mib ?? -1,
  cpu: (g) => g.wants_pct ?? -1,
  note: urgencyOf,
}));

function inOrder(guests) {
  const of = SORTS.get(chosen.sort) ?? SORTS.get("name"), sign = chosen.order === "descending" ? -1 : 1;
  return guests.toSorted((a, b) => {
    const x = of(a), y = of(b);
    return sign * (typeof x === "number" ? x - y : byName({ name: x }, { name: y })) || byName(a, b);
  });
}

function chosenGuests(guests) {
  const words = chosen.filter.toLowerCase().split(/\s+/).filter(Boolean);
  return guests
    .filter((g) => !chosen.host || g.host === chosen.host)
    .filter((g) => !chosen.environment || g.environment === chosen.environment)
    .filter((g) => words.every((w) => [g.name, g.environment ?? "", g.host].some((t) => t.toLowerCase().includes(w))));
}

function guestRow(g) {
  const name = button("guest", () => choose({ guest: g.key }), make("bdi.name"));
  name.setAttribute("aria-haspopup", "dialog");
  const row = make("tr", make("th", name), make("td.env"), make("td.at", make("bdi")), make("td.number"), make("td.number"), make("td.state"));
  row.firstChild.scope = "row";
  return row;
}

function updateGuest(row, g) {
  const [text, level] = stateOf(g), [name, environment, host, ram, cpu, state] = row.children;
  put(name.querySelector(".name"), g.name);
  keep(environment, [g.environment ?? ""], (e) => e, (e) => make("span", e && dot(e), make("bdi", e || "–")));
  if (host.textContent !== g.host) {
    if (host.textContent) host.animate?.([{ background: "var(--mark)" }, {}], 4000);
    put(host.firstChild, g.host);
  }
  put(ram, g.memory_mib == null ? "–" : memory(g.memory_mib));
  put(cpu, g.wants_pct == null ? "–" : cpus(g.wants_pct));
  putProse(state, text);
  state.className = `state ${level}`;
}

function showChoices() {
  const only = [chosen.environment && `in ${chosen.environment}`, chosen.host && `on ${chosen.host}`].filter(Boolean).join(" ");
  if ($("filter").value !== chosen.filter) $("filter").value = chosen.filter;
  $("only").hidden = !only;
  put($("only").firstChild, `Only ${only}`);
  for (const b of document.querySelectorAll("[data-sort]"))
    b.parentElement.setAttribute("aria-sort", b.dataset.sort === chosen.sort ? chosen.order : "none");
}

function showGuests(m) {
  const all = inOrder(chosenGuests(m.guests));
  const inUse = chosen.guest || document.activeElement.closest("tr")?.dataset.key;  // its row isn't folded away
  keep($("guest-rows"), fold("guests", all, (g) => (g.key === inUse ? 0 : 1)), (g) => g.key, guestRow, updateGuest);

  const unlisted = names(m.unlisted.map((x) => `${x.host} ${x.why}`));
  put($("unlisted"), unlisted && `Guests may be missing here: ${unlisted}.`);
  $("no-guests").hidden = m.guests.length > 0 || m.unlisted.length > 0;
  $("guest-table").hidden = !m.guests.length;
  $("no-match").hidden = all.length > 0;
  put($("shown"), all.length === m.guests.length ? "" : `${all.length} of ${m.guests.length}`);
  showChoices();
}

const EVERY_GUEST = { host: "", environment: "", filter: "" };

function showOnly(which) {
  choose({ ...EVERY_GUEST, ...which });
  $("guests").scrollIntoView();
  $("guests").focus({ preventScroll: true });
}

// Of many environments, the largest stay.
function showEnvironments({ environments, unlisted }) {
  const isChosen = (e) => e.name === chosen.environment;
  const toggle = (e) => (isChosen(e) ? adjust({ environment: "" }) : showOnly({ environment: e.name }));
  const rows = fold("environments", environments, (e) => (isChosen(e) ? -Number.MAX_VALUE : -e.memory));
  keep($("environments"), rows, (e) => e.name, (e) => button("env", () => toggle(e), dot(e.name), make("bdi", e.name), make("span.note")), (b, e) => {
    const size = `${many(e.guests, "guest")}, ${memory(e.memory)}`;
    put(b.lastChild, !unlisted.length ? size : e.guests ? `at least ${size}` : "guests not known");
    b.setAttribute("aria-pressed", isChosen(e));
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
  showAges(model);
  showJobs(model, fold);
  showMoves(model.moves);
  showHosts(model);
  showProtection(model.protection);
  showReplicas(model.status.replicas ?? []);
  showLoad(model);
  showPast(model);
  showEnvironments(model);
  showGuests(model);
  showGuest(model);
}

export function show(m, why) {
  const isFirst = !model;
  model = m;
  trouble = why;
  render();
  fitHeader();
  if (isFirst) document.querySelector(":target")?.scrollIntoView();  // it was hidden when the browser looked for it
}

// What was shown stays, but grey.
export function showTrouble(why) {
  if (why === trouble) return;
  trouble = why;
  render();
}

onChoice(render);
$("filter").addEventListener("input", () => adjust({ filter: $("filter").value }));
$("only").addEventListener("click", () => {
  adjust({ host: "", environment: "" });
  $("guests").focus({ preventScroll: true });
});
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
    const sort = b.dataset.sort, isFigure = b.parentElement.classList.contains("number");
    const descends = chosen.sort === sort ? chosen.order === "ascending" : isFigure;  // the largest come first
    adjust({ sort, order: descends ? "descending" : "ascending" });
  });
document.addEventListener("keydown", (e) => {
  if (e.key === "/" && !e.ctrlKey && !e.metaKey && !e.altKey && document.activeElement !== $("filter")) {
    e.preventDefault();
    $("filter").focus();
  }
});
// A link's heading comes to rest below the header, whose lines wrap in a narrow window.
const header = document.querySelector("header");
const fitHeader = () => (document.documentElement.style.scrollPaddingTop = `${header.offsetHeight + 12}px`);
new ResizeObserver(fitHeader).observe(header);
new ResizeObserver(() => model && showJobs(model, fold)).observe($("queue-title"));
new ResizeObserver(() => model && showPast(model)).observe($("timeline"));
new ResizeObserver(() => model && showLoad(model)).observe($("load-title"));
