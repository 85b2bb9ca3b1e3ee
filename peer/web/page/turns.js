// Draws who ran where: a lane for each host, and in it a bar for each span of a job. Bars outlive an update, and so do their tooltips.
import { colour, keep, make, put, span, time } from "/elements.js";
import { byName } from "/model.js";
import { spanSince, ticks } from "/timeline.js";

const ROW = 22;  // px, as in page.css
const ROWS_MOST = 10, BARS_MOST = 2000, LANES_MOST = 40;
const VERBS = { running: "ran", parked: "was parked", saved: "was saved", waiting: "waited" };

// The representative records the jobs that wait or are in other domains, but they aren't on that host.
function laneOf(s) {
  if (s.state === "waiting") return { key: "waiting", rank: 2, name: "waiting" };
  return s.domain ? { key: `in ${s.domain}`, rank: 1, name: `in ${s.domain}` } : { key: `on ${s.host}`, rank: 0, name: s.host };
}

// Gives each span a `row`. A job stays in its row for as long as its spans follow each other. Returns the number of rows.
function pack(spans) {
  const rows = [];  // the latest span of each
  for (const s of spans.toSorted((a, b) => a.from - b.from || a.to - b.to)) {
    const goesOn = (x) => spans.some((next) => next.id === x.id && next.from === x.to && next !== x && next.row == null);
    const own = rows.findIndex((x) => x.id === s.id && x.to <= s.from);
    const free = own >= 0 ? own : rows.findIndex((x) => x.to < s.from || (x.to === s.from && !goesOn(x)));
    s.row = free >= 0 ? free : rows.length;
    rows[s.row] = s;
  }
  return rows.length;
}

function lanesOf(spans) {
  const lanes = new Map();
  for (const s of spans) {
    const lane = laneOf(s);
    if (!lanes.has(lane.key)) lanes.set(lane.key, { ...lane, spans: [] });
    lanes.get(lane.key).spans.push({ ...s });
  }
  for (const lane of lanes.values()) {
    lane.rows = Math.min(pack(lane.spans), ROWS_MOST);
    lane.spans = lane.spans.filter((s) => s.row < ROWS_MOST);
  }
  return [...lanes.values()].slice(0, LANES_MOST).sort((a, b) => a.rank - b.rank || byName(a, b));
}

function updateBar(bar, s, x, width) {
  const where = s.state === "waiting" ? "" : s.domain ? ` in ${s.domain}` : ` on ${s.host}`;
  const size = s.vcpus ? `, with ${s.vcpus} vCPUs` : "", part = x(s.to) - x(s.from);
  Object.assign(bar.style, { left: `${100 * x(s.from)}%`, width: `${100 * part}%`, top: `${ROW * s.row}px` });
  bar.title = `${s.name} ${VERBS[s.state]}${where} from ${time(s.from)} for ${span(s.to - s.from)}${size}`;
  put(bar, part * width > 30 ? s.name : "");
}

// Draws the spans, of which the latest come first, and at most the `seconds` up to `now`. Returns how many are left out.
export function drawTurns(parent, spans, now, seconds) {
  const oldest = spans.reduce((at, s) => Math.min(at, s.from), now), shown = spanSince(Math.max(oldest, now - seconds + 1), now);
  const x = (at) => Math.min(Math.max(1 - (now - at) / 3600 / shown[0], 0), 1);
  const lanes = lanesOf(spans.slice(0, BARS_MOST)), [list, axis] = parent.children, width = axis.clientWidth;

  keep(list, lanes, (lane) => lane.key, (lane) => make(`div.lane${lane.rank ? ".nowhere" : ""}`, make("bdi", lane.name), make("div")), (e, lane) => {
    e.lastChild.style.height = `${ROW * lane.rows}px`;
    keep(e.lastChild, lane.spans, (s) => s.key, (s) => make(`i.${s.state}.${colour(s.name)}`), (bar, s) => updateBar(bar, s, x, width));
  });
  keep(axis, ticks(now, shown, width).filter((at) => x(at) * width < width - 16), String, (at) => make("span", time(at)), (e, at) => {
    e.style.left = `${100 * x(at)}%`;
  });
  return spans.length - lanes.reduce((n, lane) => n + lane.spans.length, 0);
}
