// Asks for the present every two seconds while the page is visible, shows it, and decides whether it is still live.
import { combine, remember, rememberDay } from "/model.js";
import { show, showTrouble } from "/view.js";

const EVERY = 2000;      // ms between an answer and the next question
const LIVE_FOR = 12000;  // ms from a question until its answer counts as old
const GIVE_UP = 20000;   // ms until a request is dropped, since its connection may be dead
const LOOK_EVERY = 500;  // ms between two looks at the answer's age

// One clock stands still while the computer sleeps, and the other can be set back.
const moment = () => ({ steady: performance.now(), wall: Date.now() });
const since = (then) => Math.max(performance.now() - then.steady, Date.now() - then.wall);

let timer = 0;
let asking = false;
let day = null;        // names the /day.json that was read last; the server makes one each minute
let asked = moment();  // when the shown answer was asked for, which may be long before it came
let failure = null;    // why the latest question has failed

// Why the page isn't live, or null if it is.
function trouble() {
  return failure ?? (since(asked) > LIVE_FOR ? "This page has no recent answer from this host" : null);
}

// The time-out also ends a body that stalls.
async function download(path) {
  try {
    const response = await fetch(path, { cache: "no-store", signal: AbortSignal.timeout(GIVE_UP) });
    return { ok: response.ok, status: response.status, text: await response.text() };
  } catch {
    throw new Error("This page gets no answer from `violin web` on this host");
  }
}

async function get(path) {
  const { ok, status, text } = await download(path);
  if (!ok) throw new Error(`The server of this page answers with error ${status}`);
  const answer = JSON.parse(text);
  if (answer.error) throw new Error(answer.error);
  return answer;
}

async function update() {
  const began = moment(), answer = await get("/now.json");
  if (!answer.status || !answer.members) throw new Error("Violin refuses to answer on this host: see `violin status`");
  if (answer.day !== day) rememberDay(await get("/day.json"));
  day = answer.day;
  remember(answer.news);

  const model = combine(answer);
  asked = began;
  failure = null;
  show(model, trouble());
}

async function ask() {
  if (asking || document.hidden) return;
  asking = true;
  clearTimeout(timer);
  try {
    await update();
  } catch (error) {
    failure = error.message;
    showTrouble(failure);
  } finally {
    asking = false;
    timer = setTimeout(ask, EVERY);
  }
}

// A hidden page asks for nothing, so it grows old, and its title says so.
document.addEventListener("visibilitychange", () => {
  showTrouble(trouble());
  ask();
});
setInterval(() => showTrouble(trouble()), LOOK_EVERY);
ask();
