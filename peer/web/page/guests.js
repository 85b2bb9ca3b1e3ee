// Makes the list of guests: the rows of `violin guests --all`, with what their hosts have told of their load.

let listed = [];  // the latest list

// Only `xl create` starts such a guest again.
export const isLeftToXl = (g) => g.state === "off" && g.status?.reason === "left-to-xl";

// A guest that migrates is `arriving` on its destination, and is listed only once.
function withoutTwins(rows) {
  const settled = new Set(rows.filter((g) => g.state !== "arriving").map((g) => g.uuid));
  return rows.filter((g) => g.state !== "arriving" || !settled.has(g.uuid));
}

const isUnlisted = (roster, g) => !roster || roster.missing.some((m) => m.host === g.host || m.host === g.domain);

const withoutFigures = ({ name, uuid, host, domain, environment }) => ({ name, uuid, host, domain, environment, old: true });

// The guests of a silent host stay on the page. The peer remembers them, but the page may have seen newer ones.
function lastSeen(roster, rows) {
  const told = new Set(rows.map((g) => g.uuid));
  const known = [...listed.filter((g) => isUnlisted(roster, g)), ...(roster?.absent_guests ?? [])];
  return [...new Map(known.map((g) => [g.uuid, g])).values()].filter((g) => !told.has(g.uuid)).map(withoutFigures);
}

// A lost guest may have been started on another host.
function lostOf({ news }, rows) {
  const there = new Set(rows.filter((g) => !isLeftToXl(g)).map((g) => g.name));
  return (news?.hosts ?? []).flatMap((h) => (h.lost ?? []).filter((name) => !there.has(name)).map((name) => ({ name, host: h.host })));
}

// A guest keeps its key when it migrates. If several hosts have it, the others' keys name their host.
function giveKeys(guests) {
  const taken = new Set();
  for (const g of guests.toSorted((a, b) => (a.state === "off") - (b.state === "off"))) {
    g.key = taken.has(g.uuid) ? `${g.uuid}@${g.host}` : g.uuid;
    taken.add(g.uuid);
  }
}

// Returns the list, and the guests that are `lost`: their host has come back without them.
// stalled: the names of hosts that only repeat their last figures.
export function listGuests(answer, stalled) {
  const { roster } = answer;
  const load = new Map(answer.guests?.hosts.flatMap((h) => h.guests.map((g) => [`${g.uuid}@${h.host}`, g])));
  const rows = withoutTwins(roster?.guests ?? [])
    .map((g) => (stalled.has(g.host) ? withoutFigures(g) : { ...load.get(`${g.uuid}@${g.host}`), ...g }));

  listed = [...rows, ...lastSeen(roster, rows)];
  giveKeys(listed);
  return { listed, lost: lostOf(answer, rows) };
}
