// JSON text taken apart without being understood: what is shown and formatted
// keeps its numbers, its order and its doubled names.

import { once } from "../core/once.js";

/**
 * @typedef {{type: "key" | "string" | "number" | "word" | "mark" | "space" | "note", text: string}} Token
 * @typedef {{up: Path, step: string | number, quoted?: boolean} | null} Path of a value within a document
 * @typedef {{indent: number, tokens: Token[], close?: number, path: Path}} Row `close`: the last line of its fold
 */

const PARTS = /("(?:[^"\\\u0000-\u001f]|\\.)*")(\s*:)?|(-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?)|(true|false|null)|([{}[\],:])|(\s+)/y;

/**
 * The tokens, or null where it isn't JSON by its letters.
 * @param {string} text
 * @param {boolean} [cut] its end is missing: those before that
 */
export function tokens(text, cut = false) {
  /** @type {Token[]} */
  const found = [];
  PARTS.lastIndex = 0;
  while (PARTS.lastIndex < text.length) {
    const match = PARTS.exec(text);
    if (!match) return cut ? found : null;
    const [, string, colon, number, word, mark, space] = match;
    if (string !== undefined) {
      found.push({ type: colon === undefined ? "string" : "key", text: string });
      if (colon !== undefined) found.push({ type: "mark", text: ":" });
    } else if (number !== undefined) found.push({ type: "number", text: number });
    else if (word !== undefined) found.push({ type: "word", text: word });
    else if (mark !== undefined) found.push({ type: "mark", text: mark });
    else found.push({ type: "space", text: space });
  }
  return found;
}

/** Whether the text is a JSON object or array: a lone number or word is text. */
export const isJson = once((/** @type {string} */ text) => {
  if (!/^\s*[{[]/.test(text)) return false;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
});

/**
 * The text as indented lines of tokens; `close` is the line on which the bracket
 * that a line ends with is closed.
 * @param {string} text @returns {Row[]}
 */
export function lines(text) {
  const all = (tokens(text) ?? []).filter((token) => token.type !== "space");
  /** @type {Row[]} */
  const found = [{ indent: 0, tokens: [], path: null }];
  /** @type {{row: number, n: number}[]} */
  const open = [];
  const line = (/** @type {Token | undefined} */ first) => {
    const parent = open[open.length - 1];
    const step = first?.type === "key" ? first.text : parent ? parent.n++ : 0;
    const up = found[parent?.row ?? 0].path;
    found.push({ indent: open.length, tokens: [], path: parent ? { up, step, quoted: first?.type === "key" } : up });
  };
  for (let i = 0; i < all.length; i++) {
    const token = all[i];
    const next = all[i + 1];
    if (token.type === "mark" && "}]".includes(token.text) && open.length) {
      const { row } = open.pop() ?? { row: 0 };
      if (found.length - 1 !== row) {
        found.push({ indent: open.length, tokens: [], path: found[row].path });
        found[row].close = found.length - 1;
      }
    }
    found[found.length - 1].tokens.push(token);
    if (token.type !== "mark") continue;
    if ("{[".includes(token.text)) {
      open.push({ row: found.length - 1, n: 0 });
      if (next?.text !== "}" && next?.text !== "]") line(next);
    } else if (token.text === ",") line(next);
  }
  return found;
}

/**
 * A path as jq takes it: .spec.ports[0]["a b"].
 * @param {Path} path
 */
export function pathText(path) {
  const steps = [];
  for (let one = path; one; one = one.up) {
    const step = one.quoted ? JSON.parse(String(one.step)) : one.step;
    if (typeof step === "number") steps.push(`[${step}]`);
    else steps.push(/^[A-Za-z_]\w*$/.test(step) ? "." + step : `[${JSON.stringify(step)}]`);
  }
  const text = steps.reverse().join("");
  return text.startsWith(".") ? text : "." + text;
}

/** @param {string} text */
export const format = (text) =>
  lines(text).map(({ indent, tokens: row }) =>
    "  ".repeat(indent) + row.map((token) => (token.text === ":" ? ": " : token.text)).join("")).join("\n");

/** The text without a blank between its tokens. */
export const tighten = once((/** @type {string} */ text) => (tokens(text) ?? []).filter(
  (token) => token.type !== "space",
).map((token) => token.text).join(""));

/**
 * The members of an object, each as it is written but for texts; null where it is none.
 * @param {string} text
 * @param {boolean} cut its end is missing, and with it the last members
 */
export function members(text, cut) {
  const all = (tokens(text, cut) ?? []).filter((token) => token.type !== "space");
  if (all[0]?.text !== "{") return null;
  /** @type {Map<string, string>} */
  const found = new Map();
  let [depth, name, from] = [0, "", 0]; // from: the value's first token
  for (const [i, { type, text: word }] of all.entries()) {
    if (type === "key" && depth === 1) [name, from] = [plain(word), i + 2];
    if (type !== "mark") continue;
    if ("}]".includes(word)) depth--;
    if (from && i > from && (depth === 0 || (depth === 1 && word === ","))) {
      found.set(name, all.slice(from, i).map((token) => (i - from === 1 ? plain(token.text) : token.text)).join(""));
      from = 0;
    }
    if ("{[".includes(word)) depth++;
  }
  return found;
}

/**
 * A text without its quotes, all else as it is.
 * @param {string} word
 */
export function plain(word) {
  try {
    return word.startsWith('"') ? JSON.parse(word) : word;
  } catch {
    return word;
  }
}
