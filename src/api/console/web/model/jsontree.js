// Parses JSON into a tree that keeps every byte: whitespace, number spelling, escapes, field
// order and duplicate names. The editor, diff, merge and jq work on this tree.
import { diffArrays } from "diff";
import { isJson } from "./json.js";

/**
 * `open` is "" for a scalar. `tight` is the value without whitespace. `end` is the whitespace
 * before the closing bracket.
 * @typedef {{open: "" | "{" | "[", tight: string, items: Item[], end: string}} Node
 * An item is written as before + name + colon + node + after. `name` and `colon` are "" in an
 * array. `id` tells the fields of an object apart, including those with the same name.
 * @typedef {{before: string, name: string, colon: string, node: Node, after: string, id: string}} Item
 */

const DEPTH_MAX = 200; // Indented text grows with the square of the depth.
const TOKEN = /(\s*)("[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s{}[\],:]+)/y;

/** @param {Node} node @returns {string} */
export const closing = (node) => (node.open === "{" ? "}" : "]");

/**
 * The tree of any JSON value, or null if the text is invalid or nested too deeply.
 * @param {string} text
 * @returns {Node | null}
 */
export function parseValue(text) {
  let [space, token] = ["", ""];
  const next = () => { [, space = "", token = ""] = TOKEN.exec(text) ?? []; };
  /** @param {number} depth @returns {Node} */
  const value = (depth) => {
    if (token !== "{" && token !== "[") return { open: "", tight: token, items: [], end: "" };
    if (depth === DEPTH_MAX) throw new RangeError();
    /** @type {Node} */
    const node = { open: token, tight: "", items: [], end: "" };
    /** @type {Map<string, number>} */
    const seen = new Map();
    for (next(); token !== closing(node);) {
      let [before, name, colon, id] = [space, "", "", ""];
      if (node.open === "{") {
        [name, id] = [token, JSON.parse(token)];
        seen.set(id, (seen.get(id) ?? 0) + 1);
        id = `${seen.get(id)} ${id}`;
        next();
        colon = space + ":";
        next();
        colon += space;
      }
      const child = value(depth + 1);
      next();
      const more = /** @type {string} */ (token) === ",";
      node.items.push({ before, name, colon, node: child, after: more ? space : "", id });
      if (more) next();
    }
    node.end = space;
    node.tight = node.open + node.items.map((item) => (item.name && item.name + ":") + item.node.tight).join(",") + closing(node);
    return node;
  };
  try {
    JSON.parse(text);
    TOKEN.lastIndex = 0;
    next();
    return value(0);
  } catch {
    return null;
  }
}

/** The tree of a JSON object or array, or null. @param {string} text */
export const parseTree = (text) => (isJson(text) ? parseValue(text) : null);

/**
 * The indented lines of a value, without commas.
 * @param {Node} node @param {string} name of its field, or "" @param {string} indent
 * @returns {string[]}
 */
export function linesOfNode(node, name, indent) {
  const head = indent + (name && name + ": ");
  if (!node.items.length) return [head + node.tight];
  const inner = node.items.flatMap((item) => linesOfNode(item.node, item.name, indent + "  "));
  return [head + node.open, ...inner, indent + closing(node)];
}

/** Whether a comma belongs between two such lines. @param {string} line @param {string | undefined} next */
export const needsComma = (line, next) => next !== undefined && !/[{[]\n?$/.test(line) && !/^ *[}\]]/.test(next);

/**
 * For each string of `after`, the index of its counterpart in `before`, or -1. A string that
 * replaces another is its counterpart. The indexes ascend.
 * @param {string[]} before @param {string[]} after
 */
export function align(before, after) {
  // The diff takes quadratic time in the number of changes. Past this budget, position decides.
  let budget = 4 * (before.length + after.length) + 200000;
  const comparator = (/** @type {string} */ a, /** @type {string} */ b) => {
    if (--budget < 0) throw new RangeError();
    return a === b;
  };
  let parts;
  try {
    parts = diffArrays(before, after, { comparator });
  } catch {
    parts = [{ removed: true, value: before }, { added: true, value: after }];
  }
  /** @type {number[]} */
  const found = [];
  let [at, replaced] = [0, 0]; // before[replaced, at) was removed and has no counterpart yet
  for (const { added, removed, value: { length } } of parts) {
    if (removed) at += length;
    else if (added) for (let i = 0; i < length; i++) found.push(replaced < at ? replaced++ : -1);
    else {
      for (let i = 0; i < length; i++) found.push(at++);
      replaced = at;
    }
  }
  return found;
}

/**
 * For each item of `after`, the index of its counterpart in `before`, or -1.
 * @param {Node} before @param {Node} after two objects or two arrays
 */
export function counterparts(before, after) {
  if (after.open === "[") return align(before.items.map((item) => item.node.tight), after.items.map((item) => item.node.tight));
  const indexes = new Map(before.items.map((item, i) => [item.id, i]));
  return after.items.map((item) => indexes.get(item.id) ?? -1);
}
