// Puts together what the hosts told: each guest and each migration once, and what needs attention.

const DAY = 86400;
const SAME = 120;  // s: two hosts tell of one migration with so much between them, at most

const order = new Intl.Collator(undefined, { numeric: true }).compare;
export const byName = (a, b) => order(a.name, b.name);

// ---- migrations that are over ----

const past = new Map();  // "host's id/number" → migration

export function forget() {
  past.clear();
}

export function remember(news) {
  for (const host of news?.hosts ?? [])
    for (const m of host.past) past.set(`${host.id}/${m.seq}`, m);
}

const way = (m) => `${m.guest}\n${m.from}\n${m.to}`;

// Both hosts tell of a migration. The one that the guest left knows more.
function pastDay(now) {
  const all = [];
  for (const [key, m] of past) {
    if (now - m.at > DAY) past.delete(key);
    else all.push({ key, ...m });
  }
  const left = new Map();
  for (const m of all) if (m.kind === "moved") left.set(way(m), [...(left.get(way(m)) ?? []), m.at]);
  return all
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
  return [...found.values()];
}

// ---- hosts and guests ----

let known = new Map();  // host's id → the latest that it told of itself and its guests

// A host that is silent for a moment keeps its guests on the page, marked as old.
function detailsOf(answer) {
  const details = new Map((answer.guests?.hosts ?? []).map((h) => [h.id, h]));
  for (const m of answer.members ?? []) {
    const old = known.get(m.id);
    if (!details.has(m.id) && old && m.state !== "left" && !m.sleep) details.set(m.id, { ...old, arriving: 0, old: true });
  }
  return (known = details);
}

function hostsOf(answer) {
  const details = detailsOf(answer);
  const news = new Map((answer.news?.hosts ?? []).map((h) => [h.id, h]));
  return (answer.members ?? [])
    .filter((m) => m.state !== "left")
    .map((m) => {
      const d = details.get(m.id);
      return {
        ...m,
        alive: m.state === "alive",
        mode: d?.mode ?? m.mode,
        draining: d?.draining ?? "no",
        arriving: d?.arriving ?? 0,
        cpu: d?.cpu_wanted_pct ?? m.cpu_demand_pct,
        cpuAll: d?.cpu_capacity_pct ?? m.cpu_capacity_pct,
        memoryAll: d?.memory_total_mib ?? m.memory_total_mib,
        memoryFree: d?.memory_free_mib ?? m.memory_free_mib,
        count: d?.guests.length ?? m.guests,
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
      if (!other || surer) found.set(g.uuid, { ...g, host: host.name, old: host.old });
    }
  return [...found.values()].sort(byName);
}

function environmentsOf(answer, guests) {
  const found = new Map();
  for (const e of answer.environments ?? []) if (!e.removed) found.set(e.name, { name: e.name, guests: 0, memory: 0 });
  for (const g of guests) {
    const e = found.get(g.environment);
    if (!e) continue;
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
                missing : [...e.missing, ...lacking ]
            };
        })
        .sort(byName);
}

// ---- what needs attention ----

const names = (list, most = 4) =>
  list.slice(0, most).join(", ") + (list.length > most ? ` and ${list.length - most} more` : "");
const many = (n, one, more = one + "s") => `${n} ${n === 1 ? one : more}`;

function ofHosts(hosts, add) {
  for (const h of hosts) {
    const accused = h.accuser ? `First doubted by ${h.accuser}${h.reason ? `: ${h.reason}` : ""}.` : h.reason;
    if (h.state === "dead")
      add("bad", h.name, "can't be reached. Its guests may still run there.", `violin members --why ${h.name}`, accused);
    if (h.state === "suspect") add("warn", h.name, "doesn't answer other hosts at the moment.", `violin members --why ${h.name}`, accused);
    if (h.sleep?.failed) add("warn", h.name, "did not wake. The domain does not count on its room.", `violin wake ${h.name}`);
    // Every host warns of one that did not wake, and once is enough.
    for (const text of h.news?.warnings ?? []) if (!text.includes(" did not wake: ")) add("warn", h.name, text);
  }
}

function ofGuests(guests, add) {
  for (const what of ["Memory", "CPU"]) {
    const short = guests.filter((g) => g.short_of?.toLowerCase().includes(what.toLowerCase())).map((g) => g.name);
    if (short.length)
      add("info", what, `is short for ${many(short.length, "guest")}: ${names(short)}.`, `violin explain ${short[0]}`);
  }
}

function attention(answer, hosts, guests, moves) {
  const found = [];
  const add = (level, subject, text, command, detail) => found.push({ key: `${level}\n${subject}\n${text}`, level, subject, text, command, detail });
  for (const m of moves)
    if (m.undecided) add("bad", m.guest, `is suspended between ${m.from} and ${m.to}, and waits for your decision.`, "violin handover list", m.why);
  ofHosts(hosts, add);
  ofGuests(guests, add);
  for (const e of answer.protection?.environments ?? [])
      if (!e.holds)
          add("warn", e.name, `${e.summary}.`, `violin env protection ${e.name}`);
  const suggest = hosts.filter((h) => h.news?.suggestions);
  const suggestions = suggest.reduce((n, h) => n + h.news.suggestions, 0);
  if (suggestions)
    add("info", "Policy", `would make ${many(suggestions, "change")} on ${names(suggest.map((h) => h.name))}, but only observes.`, "violin todo");
  const silent = [...new Set([...(answer.guests?.silent ?? []), ...(answer.news?.silent ?? [])])].filter((n) => hosts.some((h) => h.name === n && h.alive));
  if (silent.length) add("info", names(silent), "did not tell everything: busy, just started, or of an earlier version.");
  if (answer.guests?.unasked) add("info", "This page", `has no guests of ${many(answer.guests.unasked, "further host")}: it asks 64 hosts.`);
  const rank = { bad: 0, warn: 1, info: 2 };
  return found.sort((a, b) => rank[a.level] - rank[b.level]);
}

// What the page shows, from one answer and the migrations that are remembered.
export function combine(answer) {
  const hosts = hostsOf(answer);
  const guests = guestsOf(hosts);
  const moves = migrating(answer.news);
  const protection = new Map((answer.protection?.guests ?? []).map((g) => [g.uuid, g]));
  for (const g of guests)
      g.protection = protection.get(g.uuid);
  return {
      at : answer.at,
      status : answer.status ?? {},
      unasked : answer.guests?.unasked ?? 0,
      hosts,
      guests,
      moves : moves.filter((m) => !m.undecided),
      environments : environmentsOf(answer, guests),
      protection : protectionOf(answer),
      past : pastDay(answer.at),
      issues : attention(answer, hosts, guests, moves),
  };
}
