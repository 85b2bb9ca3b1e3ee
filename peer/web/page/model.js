// Puts together what the hosts told: each guest and each migration once, and what needs attention.

const DAY = 86400;
const SAME = 120;  // s: two hosts tell of one migration with so much between them, at most

const order = new Intl.Collator(undefined, { numeric: true }).compare;
export const byName = (a, b) => order(a.name, b.name);

export const names = (list, most = 4) =>
  list.slice(0, most).join(", ") + (list.length > most ? ` and ${list.length - most} more` : "");
export const many = (n, one, more = one + "s") => `${n} ${n === 1 ? one : more}`;

// ---- migrations that are over, and takeovers ----

const past = new Map();  // "host's id/number" → migration or takeover

// A host words its reasons for its own operator. Why a guest should go, its old host says. Why it could not, either of the two may say.
const REFUSAL = /^the destination|this host (is being drained|is only a witness|has not measured|has \d|still waits)/;
function reasonOf(m) {
  const host = m.kind !== "failed" && !m.undecided ? m.from : REFUSAL.test(m.why) ? m.to : null;
  return m.why?.replace(/\bthis host\b/g, () => host ?? "one of the two hosts");
}

// It is no failure that the destination must fetch an image first. Every release says it in these words.
function worded(m) {
  if (m.kind !== "failed" || !m.why?.includes("is being fetched")) return { ...m, why: reasonOf(m) };
  return { ...m, kind: "waits", why: `${m.to} had to fetch its image first`, duration_s: 0 };
}

export function remember(news) {
  for (const host of news?.hosts ?? []) {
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

let known = new Map();  // host's id → the latest that it told of itself and its guests

const days = new Map();  // host's id → its load of the past day, and its guests' details by UUID
let step = 0;            // seconds over which each figure of the load is a mean

export function rememberDay({ at, news, details }) {
  remember(news);
  step = details?.step_s ?? step;
  for (const day of days.values()) day.guests.clear();  // a silent host's past load stays true, but its details don't
  for (const h of details?.hosts ?? [])
    days.set(h.id, { load: h.load, guests: new Map(h.guests.map((g) => [g.uuid, { ...g, started: g.uptime_s != null && at - g.uptime_s }])) });
}

// A host that has left is soon no member any more. It stays on the page if it took part in an environment.
function membersOf(answer) {
  const found = new Map((answer.members ?? []).map((m) => [m.id, { ...m, environments: [] }]));
  const there = new Set((answer.environments ?? []).filter((e) => !e.removed).map((e) => e.name));
  for (const a of answer.absent ?? []) {
    if (!there.has(a.environment)) continue;
    if (!found.has(a.id)) found.set(a.id, { id: a.id, name: a.host, state: "left", environments: [] });
    found.get(a.id).environments.push(a.environment);
  }
  return [...found.values()].filter((m) => m.state !== "left" || m.environments.length);
}

// A host that is silent for a moment keeps its guests on the page, marked as old.
function detailsOf(answer, members) {
  const details = new Map((answer.guests?.hosts ?? []).map((h) => [h.id, h]));
  for (const m of members) {
    const old = known.get(m.id);
    if (!details.has(m.id) && old && !m.sleep) details.set(m.id, { ...old, arriving: 0, old: true });
  }
  return (known = details);
}

// d: what the host has just told. Without that, its figures are those that the members pass around.
function figuresOf(m, d) {
  return {
    arriving: d?.arriving ?? 0,
    cpu: d?.cpu_wanted_pct ?? m.cpu_demand_pct,
    cpuAll: d?.cpu_capacity_pct ?? m.cpu_capacity_pct,
    memoryAll: d?.memory_total_mib ?? m.memory_total_mib,
    memoryFree: d?.memory_free_mib ?? m.memory_free_mib,
    count: d?.guests.length ?? m.guests,
  };
}

// Only a host that is `current` has figures: those of a silent one are its last.
function hostsOf(answer) {
  const members = membersOf(answer), details = detailsOf(answer, members);
  const news = new Map((answer.news?.hosts ?? []).map((h) => [h.id, h]));
  const silent = new Set(answer.guests?.silent);
  return members
    .map((m) => {
      const d = details.get(m.id), alive = m.state === "alive";
      const current = alive && (m.witness_only || !silent.has(m.name));
      return {
        ...m,
        ...(current ? figuresOf(m, d?.old ? null : d) : { saturated: null }),
        alive,
        current,
        absent: m.state === "dead" || m.state === "left",
        load: days.get(m.id)?.load.filter((s) => answer.at - s.at < DAY) ?? [],
        mode: d?.mode ?? m.mode,
        draining: d?.draining ?? "no",
        guests: d?.guests,
        old: d?.old,
        news: news.get(m.id),
      };
    })
    .sort(byName);
}

// While a guest migrates, both hosts may have told of it: where it runs and doesn't leave is where it is.
function guestsOf(hosts) {
  const found = new Map();
  for (const host of hosts)
    for (const g of host.guests ?? []) {
      const other = found.get(g.uuid);
      const surer = other?.old || (!host.old && g.running && !g.moving);
      if (!other || surer) found.set(g.uuid, { ...g, host: host.name, old: host.old, absent: host.absent, details: days.get(host.id)?.guests.get(g.uuid) });
    }
  return [...found.values()].sort(byName);
}

function environmentsOf(answer, guests) {
  const found = new Map();
  for (const e of answer.environments ?? []) if (!e.removed) found.set(e.name, { name: e.name, guests: 0, memory: 0 });
  for (const g of guests) {
    const e = found.get(g.environment);
    if (!e || g.old) continue;
    e.guests++;
    e.memory += g.memory_mib;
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
const SAID_ONCE = / did not wake: | is absent, and guests of .* may be down with it/;

function ofHosts(hosts, add) {
  for (const h of hosts) {
    const accused = h.accuser ? `First doubted by ${h.accuser}${h.reason ? `: ${h.reason}` : ""}.` : h.reason;
    const why = `\`violin members --why ${h.name}\``;
    const had = h.environments.length ? `It took part in ${names(h.environments)}. If it is gone for good, use \`violin revoke ${h.id.slice(0, 8)}\`.` : "";
    if (h.state === "dead") add("bad", h.name, "can't be reached. Its guests may still run there.", why, [accused, had].filter(Boolean).join(" "));
    if (h.state === "left") add("warn", h.name, "is absent. Guests that it still has may be down with it.", `\`systemctl start violin\` on ${h.name}`, had);
    if (h.state === "suspect") add("warn", h.name, "doesn't answer other hosts at the moment.", why, accused);
    if (h.sleep?.failed) add("warn", h.name, "did not wake. The domain does not count on its room.", `\`violin wake ${h.name}\``);
    for (const text of h.news?.warnings ?? []) if (!SAID_ONCE.test(text)) add("warn", h.name, text);
  }
}

function ofGuests(guests, add) {
  for (const what of ["Memory", "CPU"]) {
    const short = guests.filter((g) => !g.old && g.short_of?.toLowerCase().includes(what.toLowerCase()));
    if (short.length)
      add("info", what, `is short for ${many(short.length, "guest")}: ${names(short.map((g) => g.name))}.`,
        `\`violin explain ${short[0].name}\` on ${short[0].host}`);
  }
}

function ofTakeovers(over, add) {
  const taken = over.filter((x) => x.kind === "takeover");
  for (const host of new Set(taken.map((x) => x.from))) {
    const its = taken.filter((x) => x.from === host), guests = [...new Set(its.map((x) => x.guest))].sort(order);
    add("info", host, `fell silent in the past day, and other hosts took over ${many(guests.length, "guest")}: ${names(guests)}.`,
      `\`violin history --kind protect\` on ${its[0].to}`);
  }
}

function ofProtection(environments, add) {
  const open = environments.filter((e) => !e.holds);
  if (open.length > 3)
    add("warn", many(open.length, "environment"), `lack protection: ${names(open.map((e) => e.name))}.`, `\`violin env protection ${open[0].name}\``);
  else for (const e of open) add("warn", e.name, `${e.summary}.`, `\`violin env protection ${e.name}\``);
}

// The parts of an answer that a busy peer may leave out.
const PARTS = { guests: "the guests' load", news: "warnings and migrations", protection: "protection", environments: "environments", absent: "absent hosts" };

function attention(answer, hosts, guests, moves, over) {
  const found = [];
  const add = (level, subject, text, command, detail) => found.push({ key: `${level}\n${subject}\n${text}\n${command}\n${detail}`, level, subject, text, command, detail });
  for (const m of moves)
    if (m.undecided) add("bad", m.guest, `is suspended between ${m.from} and ${m.to}, and waits for your decision.`, `\`violin handover list\` on ${m.from}`, m.why);
  ofHosts(hosts, add);
  ofGuests(guests, add);
  ofTakeovers(over, add);
  ofProtection(answer.protection?.environments ?? [], add);
  const suggest = hosts.filter((h) => h.news?.suggestions);
  const suggestions = suggest.reduce((n, h) => n + h.news.suggestions, 0);
  if (suggestions)
    add("info", "Policy", `would make ${many(suggestions, "change")} on ${names(suggest.map((h) => h.name))}, but only observes.`, `\`violin todo\` on ${suggest[0].name}`);
  const silent = [...new Set([...(answer.guests?.silent ?? []), ...(answer.news?.silent ?? [])])].filter((n) => hosts.some((h) => h.name === n && h.alive));
  if (silent.length) add("info", names(silent), "did not tell everything: busy, just started, or of an earlier version.");
  const refused = Object.keys(PARTS).filter((part) => !answer[part]).map((part) => PARTS[part]);
  if (refused.length) add("warn", answer.status.host, `did not tell of ${refused.join(", ")}, so this page is incomplete.`);
  if (answer.guests?.unasked) add("info", "This page", `has no guests of ${many(answer.guests.unasked, "further host")}: it asks 64 hosts.`);
  const rank = { bad: 0, warn: 1, info: 2 };
  return found.sort((a, b) => rank[a.level] - rank[b.level]);
}

// What the page shows, from one answer and the migrations that are remembered.
export function combine(answer) {
  const hosts = hostsOf(answer);
  const guests = guestsOf(hosts);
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
      incomplete : !answer.guests || answer.guests.unasked > 0 || hosts.some((h) => !h.current && !h.sleep && !h.witness_only),
      hosts,
      guests,
      moves : moves.filter((m) => !m.undecided),
      environments : environmentsOf(answer, guests),
      protection : protectionOf(answer),
      past : over,
      step,
      issues : attention(answer, hosts, guests, moves, over),
  };
}
