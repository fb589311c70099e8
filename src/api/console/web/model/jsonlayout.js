// Writes edited JSON in the layout of the stored text. The editor shows JSON indented, and a
// save must change only the bytes that the user edited.
import { format, lines } from "./json.js";
import { align, closing, counterparts, parseTree } from "./jsontree.js";

/** @typedef {import("./jsontree.js").Node} Node */
/** @typedef {{colon: string, comma: string, indent: string}} Style `comma`: the whitespace after one */

/** The first example of each separator, from the top down. @param {Node} root @returns {Style} */
function styleOf(root) {
  let colon, comma;
  const queue = [root];
  for (const { items } of queue) {
    colon ||= items[0]?.colon;
    if (items.length > 1 && !items[1].before.includes("\n")) comma ??= items[1].before;
    for (const { node } of items) if (node.open) queue.push(node);
  }
  comma ??= colon?.endsWith(" ") || root.items[0]?.before ? " " : "";
  return { colon: colon || ":" + comma, comma, indent: /\n([ \t]*)$/.exec(root.items[0]?.before ?? "")?.[1] ?? "  " };
}

/** Pairs a new field with the removed field in its place, as after a rename. @param {number[]} indexes */
function withRenamed(indexes) {
  const taken = new Set(indexes);
  let last = -1;
  return indexes.map((index) => {
    if (index < 0 && taken.has(last + 1)) return -1;
    last = index < 0 ? last + 1 : index;
    return last;
  });
}

/**
 * @param {Node | undefined} stored the counterpart of `node`
 * @param {Node} node
 * @param {Style} style
 * @param {string} margin line break and indentation of the item that holds `node`; "" within a line
 * @returns {string}
 */
function write(stored, node, style, margin) {
  if (!node.items.length) return node.open && stored?.tight === node.tight ? node.open + stored.end + closing(node) : node.tight;
  const old = stored?.open === node.open && stored.items.length ? stored : undefined;
  const indexes = old ? withRenamed(counterparts(old, node)) : [];
  const first = old ? old.items[0].before : margin && margin + style.indent;
  const later = old?.items[1]?.before ?? (first.includes("\n") ? first : style.comma);
  const items = node.items.map((item, i) => {
    const was = old?.items[indexes[i]];
    const before = i === 0 ? first : was && indexes[i] > 0 ? was.before : later;
    const colon = item.name && ((was ?? old?.items[0])?.colon ?? style.colon);
    const value = write(was?.node, item.node, style, /\r?\n[ \t]*$/.exec(before)?.[0] ?? "");
    return before + item.name + colon + value + (was && i + 1 < node.items.length ? was.after : "");
  });
  return node.open + items.join(",") + (old ? old.end : margin) + closing(node);
}

/**
 * Applies an edit that is not valid JSON line by line. Unchanged lines get their stored bytes
 * back, and the others stay as typed.
 * @param {string} stored @param {string} edited
 */
function writeLines(stored, edited) {
  let at = 0;
  const raw = lines(stored).map(({ tokens }) => {
    const from = at;
    for (const { text } of tokens) at = stored.indexOf(text, at) + text.length;
    return stored.slice(from, at);
  });
  const [shown, typed] = [format(stored).split("\n"), edited.split("\n")];
  const indexes = align(shown, typed);
  if (!typed.some((line, i) => line === shown[indexes[i]])) return edited;
  return typed.map((line, i) => {
    const index = indexes[i];
    if (index < 0) return (i ? "\n" : "") + line;
    if (line === shown[index]) return raw[index];
    return raw[index].slice(0, -raw[index].trimStart().length) + line.trimStart();
  }).join("") + stored.slice(at);
}

/**
 * The edited text with the whitespace of the stored one. New fields follow their neighbors.
 * @param {string} stored a JSON object or array @param {string} edited
 */
export function keepLayout(stored, edited) {
  const [before, after] = [parseTree(stored), parseTree(edited)];
  if (!before) return edited;
  if (before.tight === after?.tight) return stored;
  if (!after) return writeLines(stored, edited);
  const [lead, trail] = [stored.slice(0, -stored.trimStart().length), stored.slice(stored.trimEnd().length)];
  return lead + write(before, after, styleOf(before), /\r?\n/.exec(stored.trim())?.[0] ?? "") + trail;
}
