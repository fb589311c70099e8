// The source and destination prefix fields of import, move and copy.
import m from "mithril";
import { texts } from "../texts.js";

/**
 * An empty destination removes the source prefix only if the user selects `strip`.
 * @param {{from: string, to: string, strip: boolean}} names changed in place
 * @param {{placeholder?: string, focus?: boolean}} destination
 */
export const prefixFields = (names, { placeholder, focus }) => [
  m("label.field", [m("span", texts.many.from), m("input.mono", {
    value: names.from, spellcheck: false, oninput: (/** @type {any} */ event) => { names.from = event.target.value; },
  })]),
  m("label.field", [m("span", texts.many.to), m("input.mono", {
    value: names.to, spellcheck: false, placeholder,
    oninput: (/** @type {any} */ event) => { [names.to, names.strip] = [event.target.value, false]; },
    oncreate: (/** @type {{dom: HTMLElement}} */ { dom }) => focus && dom.focus(),
  })]),
  names.from !== "" && names.to === "" && m("label.row", [m("input[type=checkbox]", {
    checked: names.strip, onchange: (/** @type {any} */ event) => { names.strip = event.target.checked; },
  }), texts.many.strip]),
];
