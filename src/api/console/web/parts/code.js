// Values as they are read: JSON with folds, text, hex.
import m from "mithril";
import { toText } from "../core/bytes.js";
import { later } from "../core/once.js";
import { lines, pathText } from "../model/json.js";
import { hexLines } from "../model/value.js";
import { copy } from "./command.js";
import { icon } from "./icon.js";
import { texts } from "../texts.js";

const LINES = 1000; // drawn at first, and with each "more"
const LONG = 10000; // letters of a word that are drawn

/** attrs: left (lines not drawn yet), onclick */
const More = {
  view: ({ attrs }) => attrs.left > 0 && m(
    ".foot", [texts.value.linesLeft(attrs.left), m("button", { onclick: attrs.onclick }, texts.more)],
  ),
};

/**
 * A text taken apart, with folds, and the path of the line that is chosen.
 * attrs: text, read (gives the rows of a text), path (writes a row's path)
 */
export function Lines() {
  /** @type {Set<number>} */
  let shut = new Set();
  /** @type {import("../model/json.js").Row[]} */
  let rows = [];
  /** @type {string | undefined} */
  let text;
  let [most, at, touched] = [LINES, -1, true];
  const fold = (/** @type {number} */ i) => {
    if (rows[i]?.close !== undefined && !shut.delete(i)) shut.add(i);
  };
  /**
   * The next line in sight.
   * @param {number} from
   * @param {number} step
   */
  const next = (from, step) => {
    let to = from + step;
    if (step > 0 && shut.has(from)) to = (rows[from].close ?? from) + 1;
    for (const i of step < 0 ? shut : []) if (i < to && to <= (rows[i].close ?? i)) to = i;
    return rows[to] ? to : from;
  };
  const keydown = (/** @type {KeyboardEvent & {redraw?: boolean}} */ event) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (event.ctrlKey || event.metaKey || event.altKey) return true;
    if (step) at = next(at, step);
    else if (at >= 0 && event.key === (shut.has(at) ? "ArrowRight" : "ArrowLeft")) fold(at);
    else if (event.key !== "ArrowRight" && event.key !== "ArrowLeft") return true;
    touched = true;
    event.preventDefault();
  };
  const line = (/** @type {number} */ i) => {
    const { indent, tokens, close } = rows[i];
    const isShut = shut.has(i);
    const last = close === undefined ? [] : rows[close].tokens;
    return m(".line", {
      key: i, class: i === at ? "at" : "", onclick: () => { [at, touched] = [i, true]; },
      onupdate: ({ dom }) => i === at && dom.scrollIntoView({ block: "nearest" }),
    }, [
      m("span.no", i + 1),
      close === undefined ? m("span.fold") : m("button.fold[tabindex=-1]", {
        class: isShut ? "shut" : "", "aria-label": texts.value.fold(i + 1), "aria-expanded": String(!isShut),
        onclick: () => fold(i),
      }, icon("twist", 10)),
      m("span.words", { style: { paddingLeft: `${indent * 14}px` } }, [
        tokens.map(word), isShut && m("span.dim", " … "),
        isShut && /^([}\]]|<\/)/.test(last[0]?.text) && last.map(word),
      ]),
    ]);
  };
  return {
    onbeforeupdate: ({ attrs }) => touched || attrs.text !== text,
    view: ({ attrs }) => {
      if (attrs.text !== text) {
        [text, shut, most, at] = [attrs.text, new Set(), LINES, -1];
        rows = attrs.read(attrs.text);
      }
      touched = false;
      const seen = [];
      let i = 0;
      for (; i < rows.length && seen.length < most; i++) {
        seen.push(line(i));
        if (shut.has(i)) i = rows[i].close ?? i;
      }
      const path = at >= 0 && attrs.path(rows[at].path);
      return m("div", [
        m(".code[role=group][tabindex=0]", { onkeydown: keydown, "aria-label": texts.value.lines }, seen),
        m(More, { left: rows.length - i, onclick: () => {
          touched = true;
          most += LINES;
        } }),
        path && m(".foot.path", { role: "status" }, [m("code.cut", path), m("button.plain", {
          "aria-label": texts.value.copyPath, title: texts.value.copyPath, onclick: () => copy(path),
        }, icon("copy", 14))]),
      ]);
    },
  };
}

/** @param {import("../model/json.js").Token} token */
const word = ({ type, text }) => {
  const more = text.length - LONG;
  const shown = more > 0 ? [text.slice(0, LONG), m("span.dim", texts.value.longer(more))] : text;
  return type === "mark" ? (text === ":" ? ": " : shown) : m("span", { class: type }, shown);
};

/** attrs.value */
export function Hex() {
  let [value, most] = ["", LINES];
  return {
    view: ({ attrs }) => {
      if (attrs.value !== value) [value, most] = [attrs.value, LINES];
      return m("div", [m("pre.hex", hexLines(value.slice(0, most * 16)).map((line) => [
        m("span.dim", line.at + "  "), line.hex + "  ", m("span.dim", line.letters), "\n",
      ])), m(More, { left: Math.ceil(value.length / 16) - most, onclick: () => { most += LINES; } })]);
    },
  };
}

/** Forms that come with the first value that has one. */
const forms = later(() => import("./forms.js"), m.redraw);

/** A value in a form. attrs: value, form, key_ */
export function Shown() {
  let [value, form, text] = ["", "", ""];
  return {
    view: ({ attrs }) => {
      if (attrs.value !== value || attrs.form !== form) {
        [value, form] = [attrs.value, attrs.form];
        text = form === "base64" ? btoa(value) : ["json", "text"].includes(form) ? toText(value) ?? "" : "";
      }
      if (form === "hex") return m(Hex, { value });
      if (form === "json") return m(Lines, { text, read: lines, path: pathText });
      if (form === "text" || form === "base64") return m("pre.text", text);
      const Form = forms()?.[form];
      return Form ? m(Form, attrs) : m(".empty.dim", texts.loading);
    },
  };
}
