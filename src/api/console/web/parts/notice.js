// Short notices of what was done, with a way back where there is one.
import m from "mithril";
import { Failure } from "../core/api.js";
import { icon } from "./icon.js";
import { texts } from "../texts.js";

/** @typedef {{text: string, bad?: boolean, action?: {label: string, run: () => void}}} Notice */

/** @type {Notice[]} */
let notices = [];

/** @param {Notice} notice */
function drop(notice) {
  notices = notices.filter((other) => other !== notice);
  m.redraw();
}

/** @param {string} text @param {Notice["action"]} [action] */
export function tell(text, action) {
  const notice = { text, action };
  notices = [...notices.slice(-2), notice];
  setTimeout(() => drop(notice), action ? 12000 : 5000);
  m.redraw();
}

/**
 * A failure stays until it is closed.
 * @param {unknown} error
 */
export function complain(error) {
  if (error instanceof Failure && error.needsLogin) return; // it is being asked for
  const notice = { text: texts.explain(error), bad: true };
  notices = [...notices.filter((other) => other.text !== notice.text).slice(-2), notice];
  m.redraw();
}

export const Notices = {
  view: () => m(".notices", { role: "status", "aria-live": "polite" }, notices.map((notice) =>
    m(".notice", { class: notice.bad ? "bad" : "" }, [
      m("span", notice.text), m(".gap"),
      notice.action && m("button", {
        onclick: () => {
          drop(notice);
          notice.action?.run();
        },
      }, notice.action.label),
      m("button.plain", { "aria-label": texts.close, onclick: () => drop(notice) }, icon("close")),
    ]))),
};
