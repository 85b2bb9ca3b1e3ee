// What all parts of the page make their elements and figures with. Texts are put in as text nodes, never as HTML.

export const $ = (id) => document.getElementById(id);

// ---- making elements, and keeping those that stay ----

// make("p.note", "text", child …)
export function make(kind, ...children) {
  const [tag, ...classes] = kind.split(".");
  const element = document.createElement(tag);
  element.className = classes.join(" ");
  element.append(...children.filter((c) => c != null));
  return element;
}

// Adds an element to a picture.
export function shape(parent, kind, attributes, text) {
  const e = document.createElementNS("http://www.w3.org/2000/svg", kind);
  for (const [name, value] of Object.entries(attributes)) e.setAttribute(name, value);
  if (text != null) e.textContent = text;
  parent.append(e);
  return e;
}

export function button(kind, clicked, ...children) {
  const element = make(`button.${kind}`, ...children);
  element.type = "button";
  element.addEventListener("click", clicked);
  return element;
}

// Sentences of the program have commands between backquotes.
export const prose = (text) => (text ?? "").split("`").map((part, i) => (i % 2 ? make("code", part) : part));

export const put = (element, text) => {
  if (element.textContent !== text) element.textContent = text;
};

export const putProse = (element, text) => keep(element, [text], (t) => t, (t) => make("span", ...prose(t)));

// One child for each item, in their order. A child stays the same element as long as its item's key does, so that the focus,
// the selection and transitions outlive an update.
export function keep(parent, items, key, create, update) {
  const have = new Map([...parent.children].map((c) => [c.dataset.key, c]));
  const focused = parent.contains(document.activeElement) ? document.activeElement : null;
  let at = parent.firstElementChild;
  for (const item of items) {
    const name = key(item);
    let child = have.get(name);
    have.delete(name);
    if (!child) {
      child = create(item);
      child.dataset.key = name;
    }
    update?.(child, item);
    if (child === at) at = at.nextElementSibling;
    else parent.insertBefore(child, at);
  }
  for (const child of have.values()) child.remove();

  // An element loses the focus when it is moved. If it is gone, the keyboard at least stays in its section.
  if (focused && focused !== document.activeElement) (focused.isConnected ? focused : parent.closest("section"))?.focus({ preventScroll: true });
}

const COLOURS = 8;
const colours = new Map();  // environment → its colour's number, which it keeps while the page is open
export function colour(environment) {
  if (!colours.has(environment)) colours.set(environment, colours.size % COLOURS);
  return `env${colours.get(environment)}`;
}
export const dot = (environment) => make(`i.dot.${colour(environment)}`);

// ---- figures ----

export const memory = (mib) => (mib >= 10485760 ? `${Math.round(mib / 1048576)} TiB` : mib >= 1024 ? `${(mib / 1024).toFixed(mib < 10240 ? 1 : 0)} GiB` : `${Math.round(mib)} MiB`);
export const cpus = (pct) => (pct / 100).toFixed(pct < 995 ? 1 : 0);
export const percent = (part, whole) => (whole > 0 ? Math.round((100 * part) / whole) : 0);
const clock = new Intl.DateTimeFormat(undefined, { hour: "2-digit", minute: "2-digit", hourCycle: "h23" });
export const time = (at) => clock.format(new Date(at * 1000));
const calendar = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short", hourCycle: "h23" });
export const date = (at) => calendar.format(new Date(at * 1000));

const digits = (n) => new Intl.NumberFormat("en", { minimumFractionDigits: n, maximumFractionDigits: n, roundingMode: "halfEven" }).format;
const whole = digits(0), tenths = digits(1);

// A duration in the words of the command line.
export function span(seconds) {
  if (seconds < 100) return `${whole(Math.max(seconds, 0))} s`;
  if (seconds < 6000) return `${whole(seconds / 60)} min`;
  return seconds < 48 * 3600 ? `${tenths(seconds / 3600)} h` : `${tenths(seconds / 86400)} d`;
}

// ---- a migration that is over, or a takeover ----

const VERBS = { failed: " did not go from ", waits: " waited to go from " };

export function pastRow(x) {
  const took = [x.duration_s && `took ${x.duration_s.toFixed(1)} s`, x.pause_s && `paused for ${x.pause_s.toFixed(2)} s`].filter(Boolean).join(", ");
  const when = make("time", time(x.at)), taken = x.kind === "takeover";
  when.dateTime = new Date(x.at * 1000).toISOString();
  when.title = date(x.at);
  return make(`li.${x.kind}`, when,
    make("p", make("bdi.name", x.guest), taken ? " failed over from " : VERBS[x.kind] ?? " from ", make("bdi", x.from), " to ", make("bdi", x.to)),
    make("p.note", ...prose([x.why, took].filter(Boolean).join("; "))));
}
