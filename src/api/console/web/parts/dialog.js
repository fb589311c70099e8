// Dialogs. The browser's own <dialog> keeps the focus in and gives it back.
import m from "mithril";
import { icon } from "./icon.js";
import { texts } from "../texts.js";

/** @typedef {{title: string, size?: string, onclose: () => void, onsubmit?: (event: Event) => void}} Attributes */

/** A dialog as long as it is drawn: children are its inside, `foot` its buttons. */
export const Dialog = {
  oncreate: ({ dom }) => dom.showModal(),
  onremove: ({ dom }) => dom.close(),
  view: ({ attrs, children }) => m("dialog", {
    class: attrs.size, "aria-label": attrs.title,
    oncancel: (/** @type {Event} */ event) => {
      event.preventDefault();
      attrs.onclose();
    },
  }, [
    m("header", [
      m("h2", attrs.title), m(".gap"),
      !attrs.locked && m(
        "button.plain", { type: "button", "aria-label": texts.close, onclick: attrs.onclose }, icon("close"),
      ),
    ]),
    m(".inside", children),
    attrs.foot && m("footer", attrs.foot),
  ]),
};

/** @type {{view: () => any, key: number, element?: HTMLDialogElement} | null} */
let asked = null;
let lastKey = 0;

/**
 * Shows what `view` draws over the page until `dismiss`. An asynchronous action must use the
 * returned handle, because the user may have closed this dialog and opened another.
 * @param {() => any} view
 * @returns {{isOpen: () => boolean, close: () => void}}
 */
export function ask(view) {
  const own = asked = { view, key: ++lastKey };
  const isOpen = () => asked === own;
  m.redraw();
  return { isOpen, close: () => { if (isOpen()) dismiss(); } };
}

/** Closes the dialog at once. Until the next redraw, it would keep the focus and take key presses. */
export function dismiss() {
  asked?.element?.close();
  asked = null;
  m.redraw();
}

/** Renders the open dialog. The key gives each dialog an element of its own. */
export const Asked = {
  view: () => {
    const own = asked;
    return own ? [m.fragment({ key: own.key, oncreate: ({ dom }) => { own.element = dom; } }, [own.view()])] : [];
  },
};
