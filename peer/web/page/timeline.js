// Draws the past day, or the last hours if all migrations were then: a line for each host, and for each migration or takeover
// an arrow from one host's line to the other's.
import { shape, time } from "/elements.js";

const LINE = 22, TOP = 8, BOTTOM = 22, LINES_MOST = 30;

// Hours that are shown, and minutes between two marks in a wide picture: as few as have all migrations.
const SPANS = [[1 / 30, 1], [1 / 12, 1], [1 / 3, 5], [1, 10], [3, 30], [6, 60], [12, 120], [24, 180]];
export const spanSince = (oldest, now) => SPANS.find(([hours]) => now - oldest < 3600 * hours) ?? SPANS.at(-1);

// The whole minutes that get a mark in a picture of this width.
export function ticks(now, [hours, step], width) {
  const every = width < 420 ? 2 * step : step, found = [], t = new Date(now * 1000);
  for (t.setSeconds(0, 0); t / 1000 > now - 3600 * hours; t.setTime(t - 60000))
    if ((60 * t.getHours() + t.getMinutes()) % every === 0) found.push(t / 1000);
  return found;
}

export function drawTimes(svg, x, now, span, left, width, height) {
  for (const t of ticks(now, span, width - left)) {
    const at = x(t);
    if (at < left + 4) continue;
    shape(svg, "line", { x1: at, x2: at, y1: TOP, y2: height - BOTTOM, class: "hour" });
    if (at < width - 16) shape(svg, "text", { x: at, y: height - 6, class: "hour-name" }, time(t));
  }
}

function drawMove(svg, m, x, y, open) {
  const from = y.get(m.from), to = y.get(m.to), tip = to + (to > from ? -4 : 4), at = x(m.at);
  const g = shape(svg, "g", { class: `move ${m.kind}` });
  shape(g, "title", {}, `${time(m.at)}  ${m.guest}: ${m.from} → ${m.to}${m.why ? `\n${m.why}` : ""}`);
  shape(g, "line", { x1: at, x2: at, y1: from, y2: to, class: "reach" });
  shape(g, "line", { x1: at, x2: at, y1: from, y2: tip });
  shape(g, "circle", { cx: at, cy: from, r: 2 });
  if (m.kind === "failed") shape(g, "path", { d: `M${at - 3.5} ${tip - 3.5}l7 7m0-7l-7 7` });
  else if (m.kind === "takeover") shape(g, "path", { d: `M${at} ${to - 6}l6 6l-6 6l-6-6z` });
  else shape(g, "circle", { cx: at, cy: to, r: 4, class: "end" });
  g.addEventListener("click", () => open(m.key));
}

// open(key): the reader wants to see this migration in the list, which has the same for the keyboard and for screen readers.
export function drawTimeline(parent, model, open) {
  const order = new Map(model.hosts.map((h, i) => [h.name, i]));
  const takeovers = model.past.filter((m) => m.kind === "takeover");  // their hosts get a line in any case
  const names = [...new Set([...takeovers, ...model.past].flatMap((m) => [m.from, m.to]))].slice(0, LINES_MOST)
    .sort((a, b) => (order.get(a) ?? 1e9) - (order.get(b) ?? 1e9) || (a < b ? -1 : 1));
  const width = parent.clientWidth - 34, left = Math.min(8 + 7.2 * Math.max(0, ...names.map((n) => n.length)), width * 0.28);
  const height = TOP + LINE * names.length + BOTTOM;
  const oldest = model.past.at(-1)?.at ?? model.at;
  const span = spanSince(oldest, model.at);
  const x = (at) => left + 6 + (width - left - 14) * (1 - (model.at - at) / 3600 / span[0]);
  const y = new Map(names.map((n, i) => [n, TOP + LINE * (i + 0.5)]));
  if (!names.length || width <= 0) {
    parent.dataset.drawn = "";
    parent.replaceChildren();
    return;
  }
  const drawn = JSON.stringify([width, names, Math.floor(model.at / 30 / span[0]), model.past.length, model.past[0]?.key]);
  if (parent.dataset.drawn === drawn) return;  // a new picture would close the tooltip that is being read
  parent.dataset.drawn = drawn;
  parent.replaceChildren();
  const svg = shape(parent, "svg", { width, height, role: "img", "aria-label": "When guests migrated or failed over between which hosts. The list below says the same." });
  for (const [name, at] of y) {
    const text = shape(svg, "text", { x: 0, y: at + 4, class: "host-name" }, name);
    if (name.length * 7.2 > left) text.setAttribute("textLength", left - 4), text.setAttribute("lengthAdjust", "spacingAndGlyphs");
    shape(svg, "line", { x1: left, x2: width, y1: at, y2: at, class: "lane" });
  }
  drawTimes(svg, x, model.at, span, left, width, height);
  for (const m of model.past) if (y.has(m.from) && y.has(m.to)) drawMove(svg, m, x, y, open);
}
