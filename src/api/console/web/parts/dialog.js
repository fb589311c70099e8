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

/** @type {(() => any) | null} */
let asked = null;

/**
 * Shows what `view` draws over the page until `dismiss`.
 * @param {() => any} view
 */
export function ask(view) {
  asked = view;
  m.redraw();
}

export function dismiss() {
  asked = null;
  m.redraw();
}

/** Where the dialog stands in the page. */
export const Asked = { view: () => asked && asked() };
