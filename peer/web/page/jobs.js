// Shows the jobs: who ran where, the rows of `violin queue`, the jobs that are over, and each group's use against its shares.
import { adjust, chosen } from "/choices.js";
import { $, dot, keep, make, percent, put, span, time } from "/elements.js";
import { byName, many, names } from "/model.js";
import { drawTurns } from "/turns.js";

const PERIODS = new Map([["hour", 3600], ["day", 86400]]);

function hostsOf(id, spans) {
  const places = spans.filter((s) => s.id === id && s.state !== "waiting").map((s) => ({ name: s.domain ?? s.host }));
  return names([...new Set(places.sort(byName).map((p) => p.name))]);
}

function queued(j, spans) {
  const hosts = hostsOf(j.job ?? j.id, spans.filter((s) => s.lasts && !s.domain));
  return {
    key: `${j.job ?? j.id} ${j.label ?? j.name}`, name: j.label ?? j.name, state: j.state,
    text: ` is ${j.state}${j.until_s ? ` for about ${span(j.until_s)} more` : ""}${j.why ? `: ${j.why}` : ""}.`,
    note: `${many(j.vcpus, "vCPU")} ${hosts ? `on ${hosts}` : `in ${j.domain}`}. It has used ${span(j.used_s)} of ${span(j.run_time_s)}, and waited ${span(j.waited_s)}.`,
  };
}

function over(j, spans) {
  const hosts = hostsOf(j.id, spans);
  const times = [j.running_s && `ran ${span(j.running_s)}${hosts && ` on ${hosts}`}`, j.parked_s && `was parked ${span(j.parked_s)}`,
    j.saved_s && `was saved ${span(j.saved_s)}`, j.waiting_s && `waited ${span(j.waiting_s)}`].filter(Boolean);
  return { key: `${j.id} ${j.name}`, name: j.name, state: "over", text: ` was last seen at ${time(j.last)}.`, note: `It ${times.join(", ")}.` };
}

// rows: functions that make them, since most are folded away.
function showRows(rows) {
  keep($("jobs"), rows.map((row) => row()), (j) => j.key, (j) => make("li", make("p", dot(j.name), make("bdi.name", j.name), make("span")), make("p.note")), (e, j) => {
    e.className = j.state;
    put(e.querySelector("span"), j.text);
    put(e.lastChild, j.note);
  });
}

function showGroups(groups) {
  $("fairness").hidden = !groups.length;
  keep($("groups"), groups, (g) => g.name, (g) => make("li", make("bdi.name", g.name), make("span.note.number"), make("div.meter", make("i"), make("b"))), (e, g) => {
    const used = percent(g.used_ratio, 1), due = percent(g.shares_ratio, 1);
    put(e.children[1], `${used} % used, ${due} % of the shares`);
    e.title = `${span(g.vcpu_s)} of vCPU time; ${g.shares} shares`;
    e.querySelector("i").style.width = `${used}%`;
    e.querySelector("b").style.left = `${due}%`;
  });
}

// What the picture and the sums lack.
function gapsOf({ hosts, turns }, since, undrawn) {
  const unknown = hosts.filter((h) => !h.witness_only && !turns.completeSince.has(h.id)).map((h) => h.name);
  const cut = Math.max(...turns.completeSince.values());
  return [unknown.length && `Jobs on ${names(unknown)} may be missing.`,
    cut > since && `Some jobs before ${time(cut)} are missing, since there were too many.`,
    undrawn && `${many(undrawn, "further bar")} would not fit.`].filter(Boolean).join(" ");
}

// fold: as in view.js.
export function showJobs(model, fold) {
  const { jobs, turns, at } = model, period = PERIODS.has(chosen.period) ? chosen.period : "hour", seconds = PERIODS.get(period);
  $("queue").hidden = $("to-queue").hidden = !jobs.length && !turns.spans.length;
  if ($("queue").hidden) return;

  const spans = turns.spans.filter((s) => s.to > at - seconds), inQueue = new Set(jobs.map((j) => j.job ?? j.id));
  const past = turns.use.jobs.filter((j) => j.period === period && !inQueue.has(j.id)).sort((a, b) => b.last - a.last);
  for (const b of document.querySelectorAll("[data-period]")) b.setAttribute("aria-pressed", b.dataset.period === period);
  $("no-turns").hidden = spans.length > 0;
  put($("no-turns"), `No job has run in the past ${period}.`);
  $("turns").hidden = !spans.length;
  put($("turn-gaps"), gapsOf(model, at - seconds, drawTurns($("turns"), spans, at, seconds)));
  showRows(fold("jobs", [...jobs.map((j) => () => queued(j, spans)), ...past.map((j) => () => over(j, spans))]));
  put($("fairness-title"), `vCPU time of each group in the past ${period}`);
  showGroups(fold("groups", turns.use.groups.filter((g) => g.period === period).sort((a, b) => b.vcpu_s - a.vcpu_s || byName(a, b))));
}

for (const b of document.querySelectorAll("[data-period]")) b.addEventListener("click", () => adjust({ period: b.dataset.period }));
