// What the reader has chosen. The page's address holds it, so that it outlasts a reload, and the browser's Back undoes a step.

// guest: the key of the one whose details are open. period: of the jobs' past.
const DEFAULTS = { filter: "", host: "", environment: "", sort: "name", order: "ascending", guest: "", period: "hour" };

export const chosen = {};
let changed = null;

function read() {
  const query = new URLSearchParams(location.search);
  for (const [name, usual] of Object.entries(DEFAULTS)) chosen[name] = query.get(name) ?? usual;
}

function address() {
  const url = new URL(location);
  url.search = new URLSearchParams(Object.entries(chosen).filter(([name, value]) => value !== DEFAULTS[name]));
  return url;
}

// A change that Back doesn't stop at, such as a typed letter.
export function adjust(changes) {
  Object.assign(chosen, changes);
  changed();
  history.replaceState(history.state, "", address());
}

// A step that Back undoes.
export function choose(changes) {
  Object.assign(chosen, changes);
  history.pushState({ isStep: true }, "", address());
  changed();
}

// After a link from elsewhere, there is no step to undo, and Back would leave the page.
export function undo(changes) {
  const isStep = history.state?.isStep;
  adjust(changes);
  if (isStep) history.back();
}

export function onChoice(listener) {
  changed = listener;
  addEventListener("popstate", () => {
    read();
    changed();
  });
}

read();
