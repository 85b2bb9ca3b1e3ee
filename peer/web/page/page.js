// Asks for the present every two seconds while the page is visible, and shows it.
import { combine, remember, rememberDay } from "/model.js";
import { show, showTrouble } from "/view.js";

const EVERY = 2000;     // ms between an answer and the next question
const SLOWEST = 16000;  // ms, when no answer comes

let timer = 0;
let asking = false;
let failures = 0;
let day = null;  // names the /day.json that was read last; the server makes one each minute

async function get(path) {
  const response = await fetch(path, { cache: "no-store" });
  if (!response.ok) throw new Error((await response.text()).trim());
  const answer = await response.json();
  if (answer.error) throw new Error(answer.error);
  return answer;
}

async function ask() {
  if (asking || document.hidden) return;
  asking = true;
  clearTimeout(timer);
  try {
    const answer = await get("/now.json");
    if (answer.day !== day) rememberDay(await get("/day.json"));
    day = answer.day;
    remember(answer.news);
    failures = 0;
    show(combine(answer));
  } catch (error) {
    failures++;
    const text = error instanceof TypeError ? "This page gets no answer from its server." : error.message;
    showTrouble(text || "The server answers with an error.");
  }
  asking = false;
  if (!document.hidden) timer = setTimeout(ask, Math.min(EVERY * 2 ** failures, SLOWEST));
}

document.addEventListener("visibilitychange", () => {
  clearTimeout(timer);  // a hidden page asks for nothing
  ask();
});
ask();
