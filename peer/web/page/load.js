// Draws the load of the past day: memory in use and CPU wanted, each as a share of what there was.
import { cpus, memory, percent, shape, time } from "/elements.js";
import { drawTimes, spanSince } from "/timeline.js";

const HEIGHT = 170, TOP = 8, BOTTOM = 22, LEFT = 44;
const CURVES = {
  memory: (s) => percent(s.memory_used_mib, s.memory_total_mib),
  cpu: (s) => percent(s.cpu_wanted_pct, s.cpu_capacity_pct),
};

// The steps of all these hosts together, the oldest first.
export function together(hosts) {
  const steps = new Map();
  for (const s of hosts.flatMap((h) => h.load)) {
    const sum = steps.get(s.at);
    if (!sum) steps.set(s.at, { ...s });
    else for (const name of ["cpu_wanted_pct", "cpu_capacity_pct", "memory_used_mib", "memory_total_mib"]) sum[name] += s[name];
  }
  return [...steps.values()].sort((a, b) => a.at - b.at);
}

// What the picture says, for those who can't see it.
// A step may begin before the hosts have started, so its end is named.
export function peaks(steps, length, now) {
  const peak = (of) => {
    const s = steps.reduce((a, b) => (of(b) >= of(a) ? b : a));
    return `${of(s)} % in the minutes before ${time(Math.min(s.at + length, now))}`;
  };
  return `Most memory in use: ${peak(CURVES.memory)}. Most CPU wanted: ${peak(CURVES.cpu)}.`;
}

// Each step is a mean, so the line goes through its middle. It breaks where steps are missing.
function line(steps, length, x, y) {
  return steps.map((s, i) => {
    const first = steps[i - 1]?.at !== s.at - length, last = steps[i + 1]?.at !== s.at + length;
    const point = (at) => `${x(at).toFixed(1)} ${y(s).toFixed(1)}`;
    return `${first ? `M${point(s.at)}` : ""}L${point(s.at + length / 2)}${last ? `L${point(s.at + length)}` : ""}`;
  }).join("");
}

// length: seconds of one step.
export function drawLoad(parent, steps, length, now) {
  const width = parent.clientWidth, drawn = JSON.stringify([width, Math.floor(now / 60), steps]);
  if (parent.dataset.drawn === drawn) return;  // a new picture would close the tooltip that is being read
  parent.dataset.drawn = drawn;
  parent.replaceChildren();
  if (!steps.length || width <= LEFT) return;

  const span = spanSince(Math.min(steps[0].at, now - 3 * length), now), most = 100 * Math.ceil(Math.max(1, ...steps.map(CURVES.cpu)) / 100);
  const x = (at) => LEFT + (width - LEFT) * Math.min(Math.max(1 - (now - at) / 3600 / span[0], 0), 1);
  const y = (share) => TOP + (HEIGHT - TOP - BOTTOM) * (1 - share / most);
  const svg = shape(parent, "svg", { width, height: HEIGHT, role: "img", "aria-label": peaks(steps, length, now) });
  for (const share of [0, most / 2, most]) {
    shape(svg, "line", { x1: LEFT, x2: width, y1: y(share), y2: y(share), class: "lane" });
    shape(svg, "text", { x: LEFT - 6, y: y(share) + 4, class: "share" }, `${share} %`);
  }
  drawTimes(svg, x, now, span, LEFT, width, HEIGHT);
  for (const [name, of] of Object.entries(CURVES)) shape(svg, "path", { d: line(steps, length, x, (s) => y(of(s))), class: `curve of-${name}` });
  for (const s of steps) {
    const step = shape(svg, "rect", { x: x(s.at), width: x(s.at + length) - x(s.at), y: TOP, height: HEIGHT - TOP - BOTTOM, class: "step" });
    shape(step, "title", {}, `${time(s.at)}\nMemory in use: ${memory(s.memory_used_mib)} of ${memory(s.memory_total_mib)}\n` +
      `CPU wanted: ${cpus(s.cpu_wanted_pct)} of ${cpus(s.cpu_capacity_pct)}`);
  }
}
