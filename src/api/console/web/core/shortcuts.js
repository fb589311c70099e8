// Keys that do something wherever the focus is, but for what takes text.
import m from "mithril";

/** @typedef {Record<string, (event: KeyboardEvent) => void>} Keys "e", "g k", "Control+s" */

/** @type {Set<Keys>} */
const bound = new Set();
let first = "";
let firstAt = 0;

export const settings = {
  get on() { return localStorage.getItem("chorad.shortcuts") !== "off"; },
  set on(on) { localStorage.setItem("chorad.shortcuts", on ? "on" : "off"); },
};

/**
 * Binds the keys until the function it returns is called.
 * @param {Keys} keys
 */
export function bind(keys) {
  bound.add(keys);
  return () => bound.delete(keys);
}

/** Has all that is shown read again, as after a login. */
export function again() {
  for (const keys of [...bound]) keys.r?.(new KeyboardEvent("keydown", { key: "r" }));
}

/** @param {EventTarget | null} target */
const takesText = (target) => target instanceof Element &&
  target.closest("input:not([type=checkbox]), textarea, select, .CodeMirror, [contenteditable]") !== null;

/** @param {KeyboardEvent} event */
function handle(event) {
  if (event.defaultPrevented || event.isComposing) return;
  const held = event.ctrlKey || event.metaKey;
  if (event.altKey || (!held && (!settings.on || takesText(event.target)))) return;
  const inDialog = document.querySelector("dialog[open]") !== null;
  if (inDialog && !held) return;
  const name = held ? "Control+" + event.key.toLowerCase() : event.key;
  const both = Date.now() - firstAt < 1500 ? `${first} ${name}` : "";
  [first, firstAt] = [name, Date.now()];
  for (const wanted of [both, name]) {
    // The one bound last stands nearest to the user.
    const keys = [...bound].reverse().find((one) => one[wanted]);
    if (!wanted || !keys) continue;
    event.preventDefault();
    first = "";
    if (wanted === "r") again();
    else keys[wanted](event);
    return;
  }
}

/**
 * A held Enter would confirm the dialog that it has opened, or repeat an action.
 * @param {KeyboardEvent} event
 */
function ignoreHeldEnter(event) {
  if (event.key !== "Enter" || !event.repeat) return;
  if (event.target instanceof Element && event.target.closest("textarea, .CodeMirror")) return;
  event.preventDefault();
  event.stopPropagation();
}

export function listenToKeys() {
  addEventListener("keydown", ignoreHeldEnter, { capture: true });
  addEventListener("keydown", handle);
}

/**
 * For a field: Enter does something. What gives false would end each other key here.
 * @param {() => void} run
 */
export const onEnter = (run) => (/** @type {KeyboardEvent} */ event) => {
  if (event.key !== "Enter") return;
  // If `run` closes a dialog, the key would otherwise press the button that gets the focus.
  event.preventDefault();
  run();
};

/**
 * For what loses the focus. A browser says so also while Mithril takes the element out, and
 * what is drawn must not change below it then.
 * @param {(event: any) => void} run
 */
export const onLeave = (run) => (/** @type {any} */ event) => {
  run(event);
  event.redraw = false;
  setTimeout(() => m.redraw());
};
