// Puts together what the hosts told: each guest and each migration once, and what needs attention.
import { listGuests } from "/guests.js";

const DAY = 86400;
const SAME = 120;  // s: two hosts tell of one migration with so much between them, at most

const HEARD_WITHIN = 30;  // s after a peer's start, in which it hears of all living hosts
const STUCK_AFTER = 5;    // s: a job that has waited for less may still get its place

const order = new Intl.Collator(undefined, { numeric: true }).compare;
export const byName = (a, b) => order(a.name, b.name);

export const names = (list, most = 4) =>
  list.slice(0, most).join(", ") + (list.length > most ? ` and ${list.length - most} more` : "");
export const many = (n, one, more = one + "s") => `${n} ${n === 1 ? one : more}`;

// ---- what jobs have done ----

const recorded = new Map();  // key → a span of time in which a job had one state on one host
let completeSince = new Map();  // id of a host that has told its day → from when on that lacks no span

// Each answer tells the spans of its last minutes again, and some have grown.
function rememberSpan(s) {
  const key = [s.host_id, s.id, s.state, s.domain, s.from].join(" ");
  if (!(recorded.get(key)?.to > s.to)) recorded.set(key, { ...s, key });
}

// The latest spans come first. Those of a silent host aren't known to last.
function turnsOf({ at, news, job_use }) {
  const told = new Set(news?.hosts.map((h) => h.id));
  for (const [key, s] of recorded) if (at - s.to > DAY) recorded.delete(key);
  const spans = [...recorded.values()].map((s) => (told.has(s.host_id) ? s : { ...s, lasts: false }));
  return { completeSince, spans: spans.sort((a, b) => b.to - a.to), use: job_use ?? { jobs: [], groups: [] } };
}

// ---- migrations that are over, and takeovers ----

const past = new Map();  // "host's id/number" → migration or takeover

// A host words its reasons for its own operator. Why a guest should go, its old host says. Why it could not, either of the two may say.
const REFUSAL = /^the destination|this host (is being drained|is only a witness|has not measured|has \d|still waits)/;
function reasonOf(m) {
  const host = m.kind !== "failed" && !m.undecided ? m.from : REFUSAL.test(m.why) ? m.to : null;
  return m.why?.replace(/\bthis host\b/g, () => host ?? "one of the two hosts");
}

// It is no failure that the destination must fetch an image first. The peer says it in these words.
function worded(m) {
  if (m.kind !== "failed" || !m.why?.includes("is being fetched")) return { ...m, why: reasonOf(m) };
  return { ...m, kind: "waits", why: `${m.to} had to fetch its image first`, duration_s: 0 };
}

export function remember(news) {
  for (const host of news?.hosts ?? []) {
    for (const s of host.jobs ?? []) rememberSpan({ ...s, host: host.host, host_id: host.id });
    for (const m of host.past) past.set(`${host.id}/${m.seq}`, worded(m));
    for (const t of host.takeovers ?? [])
      past.set(`${host.id}/${t.seq}`, { ...t, kind: "takeover", why: `${t.from} had fallen silent, so the guest boots anew on ${t.to}` });
  }
}

const way = (m) => `${m.guest}\n${m.from}\n${m.to}`;

// Both hosts tell of a migration. The one that the guest left knows more. That a guest waited is left out once more is known.
function pastDay(now) {
  const all = [];
  for (const [key, m] of past) {
    if (now - m.at > DAY) past.delete(key);
    else all.push({ key, ...m });
  }
  const left = new Map();
  for (const m of all) if (m.kind === "moved") left.set(way(m), [...(left.get(way(m)) ?? []), m.at]);
  const latest = new Map();
  for (const m of all) latest.set(way(m), Math.max(m.at, latest.get(way(m)) ?? 0));
  return all
    .filter((m) => m.kind !== "waits" || m.at === latest.get(way(m)))
    .filter((m) => m.kind !== "arrived" || !left.get(way(m))?.some((at) => Math.abs(at - m.at) < SAME))
    .sort((a, b) => b.at - a.at);
}

function migrating(news) {
  const found = new Map();
  for (const host of news?.hosts ?? [])
    for (const m of host.migrations) {
      const key = way(m);
      const other = found.get(key);
      if (!other || host.host === m.from) found.set(key, { ...other, ...m, key, undecided: m.undecided || other?.undecided });
    }
  return [...found.values()].map(worded);
}

// ---- hosts and guests ----

const days = new Map();  // host's id → its load of the past day, and its guests' details by UUID
let step = 0;            // seconds over which each figure of the load is a mean

export function rememberDay({ at: now, parts, past: hosts = [], job_spans = [], details }) {
  const at = now - parts.details.age_s;
  completeSince = new Map(hosts.map((h) => [h.id, h.jobs_since ?? 0]));
  job_spans.forEach(rememberSpan);
  remember({ hosts });
  step = details?.step_s ?? step;
  for (const day of days.values()) day.guests.clear();  // a silent host's past load stays true, but its details don't
  for (const h of details?.hosts ?? [])
    days.set(h.id, { load: h.load, guests: new Map(h.guests.map((g) => [g.uuid, { ...g, started: g.uptime_s != null && at - g.uptime_s }])) });
}

const isStarting = (answer) => answer.status.uptime_s < HEARD_WITHIN;

// A host that has left is soon no member any more. It stays on the page if it took part in an environment.
function membersOf(answer) {
  const found = new Map((answer.members ?? []).map((m) => [m.id, { ...m, environments: [] }]));
  const there = new Set((answer.environments ?? []).filter((e) => !e.removed).map((e) => e.name));
  for (const a of answer.absent ?? []) {
    if (!there.has(a.environment)) continue;
    if (!found.has(a.id)) found.set(a.id, { id: a.id, name: a.host, state: isStarting(answer) ? "unheard" : "left", environments: [] });
    found.get(a.id).environments.push(a.environment);
  }
  return [...found.values()].filter((m) => m.state !== "left" || m.environments.length);
}

// d: what the host has just told. Without that, its figures are those that the members pass around.
function figuresOf(m, d) {
  return {
    arriving: d?.arriving ?? 0,
    cpu: d?.cpu_wanted_pct ?? m.cpu_demand_pct,
    cpuAll: d?.cpu_capacity_pct ?? m.cpu_capacity_pct,
    memoryAll: d?.memory_total_mib ?? m.memory_total_mib,
    memoryFree: d?.memory_free_mib ?? m.memory_free_mib,
    loads: d?.guests,
  };
}

// A peer whose root process hangs goes on telling what it has seen last.
function stalledOf({ news }) {
  return new Set(news?.hosts.filter((h) => h.stalled).map((h) => h.host));
}

// Only a host that is `current` has figures: those of a silent one are its last.
function hostsOf(answer, stalled) {
  const members = membersOf(answer), details = new Map(answer.guests?.hosts.map((h) => [h.id, h]));
  const news = new Map((answer.news?.hosts ?? []).map((h) => [h.id, h]));
  const silent = new Set([...(answer.guests?.silent ?? []), ...stalled]);
  return members
    .map((m) => {
      const d = details.get(m.id), alive = m.state === "alive";
      const current = alive && (m.witness_only || !silent.has(m.name));
      return {
        ...m,
        ...(current ? figuresOf(m, d) : { saturated: null }),
        alive,
        current,
        absent: m.state === "dead" || m.state === "left",
        load: days.get(m.id)?.load.filter((s) => answer.at - s.at < DAY) ?? [],
        mode: d?.mode ?? m.mode,
        draining: d?.draining ?? "no",
        news: news.get(m.id),
        hasJob: news.get(m.id)?.jobs?.some((s) => s.lasts && s.state === "running" && !s.domain),
      };
    })
    .sort(byName);
}

// Returns whether a job's list, like "1-4,7", has the node of that name. A guest without a number may be in any job.
function isListed(name, list) {
  const number = Number(name.match(/-(\d+)$/)?.[1]);
  return !list || !number || list.split(",").map((range) => range.split("-").map(Number)).some(([first, last = first]) => number >= first && number <= last);
}

function guestsOf(answer, listed, hosts) {
  const named = new Map(hosts.map((h) => [h.name, h]));
  const isAbsent = (m) => m.why === "is absent" && named.get(m.host)?.state !== "unheard";
  const absent = new Set(answer.roster?.missing.filter(isAbsent).map((m) => m.host));
  const parked = new Set(answer.news?.hosts.flatMap((h) => h.parked ?? []));
  const jobs = answer.queue?.jobs ?? [], withJobs = new Set(jobs.map((j) => j.name));
  const parkedJobs = jobs.filter((j) => j.state === "parked");
  const parkedJobOf = (g) => parkedJobs.find((j) => j.name === g.environment && isListed(g.name, j.node_list));
  return listed
    .map((g) => ({
      ...g,
      absent: absent.has(g.host),
      isOfJob: withJobs.has(g.environment),
      parked: parked.has(g.uuid) || (g.domain && Boolean(parkedJobOf(g))),
      parkedFor: parkedJobOf(g)?.parked_for,
      details: g.state === "off" ? null : days.get(named.get(g.host)?.id)?.guests.get(g.uuid),
    }))
    .sort(byName);
}

function environmentsOf(answer, guests) {
  const found = new Map();
  for (const e of answer.environments ?? []) if (!e.removed) found.set(e.name, { name: e.name, guests: 0, memory: 0 });
  for (const g of guests) {
    const e = found.get(g.environment);
    if (!e) continue;
    e.guests++;
    if (!g.at_start) e.memory += g.memory_mib ?? 0;
  }
  return [...found.values()].sort(byName);
}

// Each protected environment, with the hosts that protect its guests, and what is missing.
function protectionOf(answer)
{
    return (answer.protection?.environments ?? [])
        .map((e) => {
            const guests = answer.protection.guests.filter((g) => g.environment === e.name);
            const hosts = (role) =>
                names([...new Set(guests.flatMap((g) => g[role])) ].sort(order), 8);
            const lacking = guests.filter((g) => g.missing)
                                .slice(0, 5)
                                .map((g) => `${g.name} on ${g.host}: ${g.missing}`);
            return {
                ...e,
                witnesses : hosts("witnesses"),
                standbys : hosts("standbys"),
                leftOut : names(e.left_out ?? [], 8),
                missing : [...e.missing, ...lacking ]
            };
        })
        .sort(byName);
}

// ---- what needs attention ----

// Each host warns of these, and the page says them once by itself.
const SAID_ONCE = / did not wake: | is absent, and guests of .* may be down with it|, and our guests in that domain may be down/;

function lastSeenOn(place, guests) {
  const its = guests.filter((g) => g.old && (g.host === place || g.domain === place)).map((g) => g.name);
  return its.length ? `Last seen there: ${names(its, 8)}.` : "";
}

function ofHosts(hosts, guests, add) {
  const unheard = hosts.filter((h) => h.state === "unheard").map((h) => h.name), self = hosts.find((h) => h.self);
  if (unheard.length) add("info", self.name, `has just started, and has not heard of ${names(unheard)} yet.`);
  for (const h of hosts) {
    const accused = h.accuser && `${h.accuser} was the first to get no answer from it.`;
    const why = `\`violin members --why ${h.name}\``;
    const tookPart = h.environments.length && `It took part in ${names(h.environments)}. If it is gone for good, use \`violin revoke ${h.id.slice(0, 8)}\`.`;
    const had = [lastSeenOn(h.name, guests), tookPart].filter(Boolean).join(" ");
    if (h.state === "dead") add("bad", h.name, "can't be reached. Its guests may still run there.", why, [accused, had].filter(Boolean).join(" "));
    if (h.state === "left") add("warn", h.name, "is absent. Guests that it still has may be down with it.", `\`systemctl start violin\` on ${h.name}`, had);
    if (h.state === "suspect") add("warn", h.name, "doesn't answer other hosts at the moment.", why, accused);
    if (h.sleep?.failed) add("warn", h.name, "did not wake. The domain does not count on its room.", `\`violin wake ${h.name}\``);
    for (const text of h.news?.warnings ?? []) if (!SAID_ONCE.test(text)) add("warn", `${h.name}:`, text);
  }
}

function ofGuests(guests, add) {
  for (const what of ["Memory", "CPU"]) {
    const short = guests.filter((g) => !g.parked && g.short_of?.toLowerCase().includes(what.toLowerCase()));
    if (short.length)
      add("info", what, `is short for ${many(short.length, "guest")}: ${names(short.map((g) => g.name))}.`,
        `\`violin explain ${short[0].name}\` on ${short[0].host}`);
  }
}

const obstacleOf = (g) => (g.movable === false ? g.why_not : null);

// A host counts as drained while guests of no environment still run there.
function ofDrains(hosts, guests, add) {
  for (const h of hosts.filter((h) => h.draining !== "no")) {
    const left = guests.filter((g) => g.host === h.name && !g.old && (h.draining === "yes" || g.state !== "off"));
    if (!left.length) continue;

    const stuck = left.find(obstacleOf), first = stuck ?? left[0];
    const all = names([first, ...left.filter((g) => g !== first)].map((g) => g.name));
    add(stuck ? "warn" : "info", h.name, `is ${h.draining === "yes" ? "being " : ""}drained, and still has ${many(left.length, "guest")}: ${all}.`,
      `\`violin explain ${first.name}\` on ${h.name}`, stuck && `${stuck.name} can't migrate: ${obstacleOf(stuck)}.`);
  }
}

function ofLost(hosts, lost, add) {
  for (const h of hosts) {
    const its = lost.filter((g) => g.host === h.name).map((g) => g.name).sort(order);
    if (its.length)
      add("info", h.name, `is back without ${many(its.length, "guest")} that ran there: ${names(its, 8)}.`, `\`xl create\` on ${h.name}`,
        "Violin starts only the guests that it keeps.");
  }
}

// Members that aren't alive or have told nothing have a note already. A silent partner's hosts need none of their own.
function ofUnlisted(answer, hosts, guests, add) {
  const missing = answer.roster?.missing ?? [];
  const isNoted = (name) => answer.guests?.silent.includes(name) || hosts.some((h) => h.name === name && !h.alive);
  const isOfSilentPartner = (m) => m.host !== m.domain && missing.some((other) => other.host === m.domain);
  const needsNote = (m) => (m.domain ? !isOfSilentPartner(m) : m.why !== "is absent" && !isNoted(m.host));
  for (const m of missing.filter(needsNote))
    add("warn", m.host, `${m.why}, so its guests are not known.`, "`violin guests --all`", lastSeenOn(m.host, guests));
}

function ofTakeovers(over, hosts, add) {
  const taken = over.filter((x) => x.kind === "takeover");
  for (const host of new Set(taken.map((x) => x.from))) {
    const its = taken.filter((x) => x.from === host), guests = [...new Set(its.map((x) => x.guest))].sort(order);
    const back = hosts.some((h) => h.name === host && h.current) ? " It is back." : "";
    add("earlier", host, `fell silent in the past day, and other hosts took over ${many(guests.length, "guest")}: ${names(guests)}.${back}`,
      `\`violin history --kind protect\` on ${its[0].to}`);
  }
}

function ofProtection(environments, add) {
  const open = environments.filter((e) => !e.holds);
  if (open.length > 3)
    add("warn", many(open.length, "environment"), `lack protection: ${names(open.map((e) => e.name))}.`, `\`violin env protection ${open[0].name}\``);
  else for (const e of open) add("warn", e.name, `${e.summary}.`, `\`violin env protection ${e.name}\``);
}

// The parts of an answer of which a note says that they are late.
const PARTS = { roster: "guests", guests: "their load", news: "warnings and migrations", protection: "protection", environments: "environments", absent: "absent hosts", past: "the past day", details: "the guests' details" };

function ofJobs({ queue, parts }, add) {
  const isStuck = (j) => (j.state === "waiting" || j.state === "parked") && !j.until_s && !j.parked_for && j.waited_s >= STUCK_AFTER;
  const stuck = queue?.jobs.filter(isStuck) ?? [];
  for (const why of new Set(stuck.map((j) => j.why))) {
    const its = stuck.filter((j) => j.why === why).map((j) => j.label ?? j.name);
    add("warn", names(its), `${its.length > 1 ? "wait" : "waits"} with no end in sight: ${why}.`, "`violin queue`");
  }
  if (queue?.complete === false && !parts.queue.late)
    add("warn", queue.representative ?? "The representative", "is the new representative, and may not have heard of all jobs yet.", "`violin queue`");
}

// The age is left to the headings, since a note that changes is read out again.
function ofLateParts({ parts, queue, status }, add) {
  const late = Object.keys(PARTS).filter((part) => parts[part].late);
  if (late.length)
    add("warn", status.host, `has no recent answer about ${late.map((part) => PARTS[part]).join(", ")}, so that part of this page is old or missing.`,
      null, late.map((part) => parts[part].failure).find(Boolean));
  if (parts.queue.late)
    add("warn", "The list of jobs", `is old or missing: ${parts.queue.failure ?? `${queue?.representative ?? "a host"} has not answered yet`}.`, "`violin queue`");
}

function attention(answer, hosts, guests, lost, moves, over) {
  const found = [];
  const add = (level, subject, text, command, detail) => found.push({ key: `${level}\n${subject}\n${text}\n${command}\n${detail}`, level, subject, text, command, detail });
  for (const m of moves)
    if (m.undecided) add("bad", m.guest, `is suspended between ${m.from} and ${m.to}, and waits for your decision.`, `\`violin handover list\` on ${m.from}`, m.why);
  ofHosts(hosts, guests, add);
  ofJobs(answer, add);
  ofGuests(guests, add);
  ofLost(hosts, lost, add);
  ofDrains(hosts, guests, add);
  ofUnlisted(answer, hosts, guests, add);
  ofTakeovers(over, hosts, add);
  ofProtection(answer.protection?.environments ?? [], add);
  const suggest = hosts.filter((h) => h.news?.suggestions);
  const suggestions = suggest.reduce((n, h) => n + h.news.suggestions, 0);
  if (suggestions)
    add("info", "Policy", `would make ${many(suggestions, "change")} on ${names(suggest.map((h) => h.name))}, but only observes.`, `\`violin todo\` on ${suggest[0].name}`);
  const silent = [...new Set([...(answer.guests?.silent ?? []), ...(answer.news?.silent ?? [])])].filter((n) => hosts.some((h) => h.name === n && h.alive));
  if (silent.length) add("info", names(silent), "did not tell everything: busy, just started, or not upgraded yet.");
  ofLateParts(answer, add);
  if (answer.guests?.unasked) add("info", "This page", `lacks the warnings and the guests' load of ${many(answer.guests.unasked, "further host")}: it asks 64 hosts.`);
  const rank = { bad: 0, warn: 1, info: 2, earlier: 3 };
  return found.sort((a, b) => rank[a.level] - rank[b.level]);
}

// Whose guests the list lacks, and why. all: that may be any host's.
function unlistedOf({ roster }, hosts, stalled) {
  const unheard = new Set(hosts.filter((h) => h.state === "unheard").map((h) => h.name));
  if (!roster) return [{ host: "the domain", why: "could not be asked", all: true }];
  const unasked = roster.unasked ? [{ host: many(roster.unasked, "further host"), why: "can't be asked", all: true }] : [];
  return [...roster.missing.map((m) => (unheard.has(m.host) ? { ...m, why: "has not been heard of yet" } : m)), ...[...stalled].map((host) => ({ host, why: "gets no answer from its root process" })), ...unasked];
}

// What the page shows, from one answer and the migrations that are remembered.
export function combine(answer) {
  const stalled = stalledOf(answer), hosts = hostsOf(answer, stalled);
  const { listed, lost } = listGuests(answer, stalled);
  const guests = guestsOf(answer, listed, hosts);
  const moves = migrating(answer.news), over = pastDay(answer.at);
  const protection = new Map((answer.protection?.guests ?? []).map((g) => [g.uuid, g]));
  const leftOut = new Map((answer.protection?.environments ?? []).map((e) => [e.name, new Set(e.left_out)]));
  for (const g of guests) {
      g.protection = protection.get(g.uuid);
      g.leftOut = leftOut.get(g.environment)?.has(g.name);
  }
  return {
      at : answer.at,
      status : answer.status ?? {},
      unlisted : unlistedOf(answer, hosts, stalled),
      hosts,
      guests,
      moves : moves.filter((m) => !m.undecided),
      environments : environmentsOf(answer, guests),
      parts : answer.parts,
      turns : turnsOf(answer),
      jobs : answer.queue?.jobs ?? [],
      protection : protectionOf(answer),
      past : over,
      step,
      issues : attention(answer, hosts, guests, lost, moves, over),
  };
}
