// A button that opens a menu below it.
import m from "mithril";
import { onLeave } from "../core/shortcuts.js";
import { icon } from "./icon.js";

/** @typedef {{label: string, key?: string, run?: () => void, href?: string, off?: boolean, why?: string} | null} Entry null draws a line */

/** @type {{entries: Entry[], left: number, top: number, from: HTMLElement} | null} */
let open = null;

function close() {
  if (!open) return;
  const { from } = open;
  open = null;
  from.focus();
  m.redraw();
}

/** @param {HTMLElement} dom */
function place(dom) {
  if (!open) return;
  const { offsetWidth: width, offsetHeight: height } = dom;
  dom.style.left = `${Math.max(4, Math.min(open.left, innerWidth - width - 8))}px`;
  dom.style.top = `${Math.max(4, Math.min(open.top, innerHeight - height - 8))}px`;
  /** @type {HTMLElement | null} */ (dom.querySelector("[role=menuitem]:not(:disabled)"))?.focus();
}

/** @param {KeyboardEvent} event */
function step(event) {
  const menu = /** @type {HTMLElement} */ (event.currentTarget);
  const all = /** @type {HTMLElement[]} */ ([...menu.querySelectorAll("[role=menuitem]:not(:disabled)")]);
  const at = all.indexOf(/** @type {HTMLElement} */ (document.activeElement));
  const to = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: all.length - 1 }[event.key];
  if (event.key === "Escape" || event.key === "Tab") close();
  else if (to === undefined) return;
  else all.at(to % all.length)?.focus();
  event.preventDefault();
  event.stopPropagation();
}

/** @param {Entry[]} entries @param {string} label @param {any} [face] */
export const menuButton = (entries, label, face = icon("more")) => m("button.plain", {
  "aria-haspopup": "menu", "aria-label": label, title: label,
  onclick: (/** @type {MouseEvent} */ event) => {
    const from = /** @type {HTMLElement} */ (event.currentTarget);
    const box = from.getBoundingClientRect();
    open = { entries, left: box.left, top: box.bottom + 4, from };
    event.stopPropagation();
  },
}, face);

export const Menu = {
  view: () => open && m(".menu", {
    role: "menu", key: open.left + "," + open.top, oncreate: ({ dom }) => place(dom), onkeydown: step,
    onfocusout: onLeave((/** @type {FocusEvent & {currentTarget: Element}} */ event) => {
      if (
        event.relatedTarget && !event.currentTarget.contains(/** @type {Node} */ (event.relatedTarget))
      ) open = null;
    }),
  }, open.entries.map((entry) => {
    if (!entry) return m("hr");
    const inside = [entry.label, entry.key && m("kbd", entry.key)];
    if (entry.href) return m("a[role=menuitem]", { href: entry.href, onclick: close }, inside);
    return m("button[role=menuitem]", {
      disabled: entry.off, title: entry.off && entry.why ? entry.why : false,
      onclick: () => {
        close();
        entry.run?.();
      },
    }, inside);
  })),
};

addEventListener("pointerdown", (event) => {
  if (open && !(event.target instanceof Element && event.target.closest(".menu"))) {
    open = null;
    m.redraw();
  }
});
