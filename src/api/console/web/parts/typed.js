// What is done to many keys asks for their number.
import m from "mithril";
import { onEnter } from "../core/shortcuts.js";
import { texts } from "../texts.js";

export const TYPED = 100; // more keys than that: their number has to be typed

export class Typed {
  #text = "";
  /** @param {number} count */
  constructor(count) {
    this.count = count;
  }
  get right() { return this.count <= TYPED || this.#text.replace(/\D/g, "") === String(this.count); }
  /** @param {() => void} ondone @param {boolean} [focus] */
  field(ondone, focus = true) {
    return this.count > TYPED && m("label.field", [m("span", texts.remove.type(this.count)), m("input", {
      inputmode: "numeric", value: this.#text,
      oninput: (/** @type {any} */ event) => { this.#text = event.target.value; },
      onkeydown: onEnter(ondone), oncreate: ({ dom }) => focus && dom.focus(),
    })]);
  }
}
