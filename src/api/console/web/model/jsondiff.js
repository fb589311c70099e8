// Compares and merges JSON values field by field. Whitespace and field order are not changes.
import { pathText } from "./json.js";
import { closing, counterparts, linesOfNode, needsComma, parseTree } from "./jsontree.js";
import { merge, merged } from "./merge.js";

/** @typedef {import("./jsontree.js").Node} Node */
/** @typedef {import("./json.js").Path} Path */
/** @typedef {import("./merge.js").Hunk} Hunk */
/** @typedef {{sign: " " | "+" | "-" | "~", text: string, path?: Path}} Row */

const CONTEXT = 3; // lines

/**
 * @param {Node | undefined} before @param {Node | undefined} after
 * @param {{name: string, indent: string, path: Path}} at
 * @returns {Row[]}
 */
function compare(before, after, { name, indent, path }) {
  const whole = (/** @type {Row["sign"]} */ sign, /** @type {Node | undefined} */ node) => (
    node ? linesOfNode(node, name, indent).map((text) => ({ sign, text, path })) : []
  );
  if (before?.tight === after?.tight) return whole(" ", after);
  if (!before?.open || before.open !== after?.open) return [...whole("-", before), ...whole("+", after)];
  const indexes = counterparts(before, after);
  const kept = new Set(indexes);
  /** @type {Row[][]} */
  const rows = [[{ sign: " ", text: indent + (name && name + ": ") + after.open }]];
  const add = (/** @type {number} */ was, /** @type {number} */ is) => {
    const { name: field } = after.items[is] ?? before.items[was];
    const step = { up: path, step: field || (is < 0 ? was : is), quoted: field !== "" };
    rows.push(compare(before.items[was]?.node, after.items[is]?.node, { name: field, indent: indent + "  ", path: step }));
  };
  const addRemovedAfter = (/** @type {number} */ index) => {
    for (let was = index + 1; was < before.items.length && !kept.has(was); was++) add(was, -1);
  };
  addRemovedAfter(-1);
  indexes.forEach((was, is) => {
    add(was, is);
    if (was >= 0) addRemovedAfter(was);
  });
  return [...rows.flat(), { sign: " ", text: indent + closing(after) }];
}

/**
 * The changed fields with their context, or null unless each text is JSON or empty. A "~" row
 * has the number of lines left out, and the path of the next change.
 * @param {string} beforeText @param {string} afterText
 * @returns {{sign: Row["sign"], text: string, path?: string}[] | null}
 */
export function changedFields(beforeText, afterText) {
  const [before, after] = [beforeText, afterText].map((text) => (text === "" ? undefined : parseTree(text)));
  if (before === null || after === null) return null;
  const rows = compare(before, after, { name: "", indent: "", path: null });
  /** @type {Record<string, string | undefined>} the following line of the old and of the new text */
  const next = {};
  for (const row of [...rows].reverse()) {
    const { sign, text } = row;
    if (needsComma(text, next[sign === "-" ? "-" : "+"])) row.text += ",";
    for (const side of sign === " " ? "+-" : sign) next[side] = text;
  }
  const isNear = (/** @type {number} */ i) => rows.slice(Math.max(0, i - CONTEXT), i + CONTEXT + 1).some((row) => row.sign !== " ");
  const found = [];
  for (let i = 0; i < rows.length;) {
    const from = i;
    while (i < rows.length && !isNear(i)) i++;
    const change = rows[i + CONTEXT]?.path;
    if (i > from + 1) found.push({ sign: /** @type {const} */ ("~"), text: String(i - from), path: change ? pathText(change) : undefined });
    else found.push({ sign: rows[from].sign, text: rows[from].text });
    i = Math.max(i, from + 1);
  }
  return found;
}

/**
 * @param {(Node | undefined)[]} sides base, mine and theirs; undefined where the field is absent
 * @param {string} name @param {string} indent
 * @returns {Hunk[]}
 */
function mergeNodes(sides, name, indent) {
  const [base, mine, theirs] = sides;
  const bothChanged = new Set(sides.map((node) => node?.tight)).size === 3;
  if (!bothChanged || !base?.open || base.open !== mine?.open || base.open !== theirs?.open) {
    const [was, ours, others] = sides.map((node) => (node ? linesOfNode(node, name, indent) : []));
    return [{ base: was, mine: ours, theirs: others, clash: bothChanged, exclusive: true }];
  }
  const line = (/** @type {string} */ text) => ({ base: [text], mine: [text], theirs: [text], clash: false });
  const inner = (base.open === "{" ? mergeObjects : mergeArrays)([base, mine, theirs], indent + "  ");
  return [line(indent + (name && name + ": ") + base.open), ...inner, line(indent + closing(base))];
}

/** @param {Node[]} sides @param {string} indent */
function mergeObjects(sides, indent) {
  const fields = sides.map((node) => new Map(node.items.map((item) => [item.id, item])));
  const [base, mine, theirs] = fields.map((all) => [...all.keys()]);
  const order = JSON.stringify(base) === JSON.stringify(theirs) ? [...mine, ...theirs] : [...theirs, ...mine];
  return [...new Set(order)].flatMap((id) => {
    const items = fields.map((all) => all.get(id));
    return mergeNodes(items.map((item) => item?.node), (items[2] ?? items[1])?.name ?? "", indent);
  });
}

/** Merges the elements like lines of text. @param {Node[]} sides @param {string} indent */
function mergeArrays(sides, indent) {
  const nodes = new Map(sides.flatMap(({ items }) => items.map(({ node }) => [node.tight + "\n", node])));
  const [base, mine, theirs] = sides.map(({ items }) => items.map(({ node }) => node.tight + "\n").join(""));
  return merge(base, mine, theirs).flatMap((hunk) => {
    const runs = [hunk.base, hunk.mine, hunk.theirs].map((run) => run.flatMap((text) => nodes.get(text) ?? []));
    if (hunk.clash && runs.every((run) => run.length === runs[0].length)) {
      return runs[0].flatMap((_, i) => mergeNodes(runs.map((run) => run[i]), "", indent));
    }
    const [was, ours, others] = runs.map((run) => run.flatMap((node) => linesOfNode(node, "", indent)));
    return [{ base: was, mine: ours, theirs: others, clash: hunk.clash }];
  });
}

/**
 * Merges two edits of a JSON value, or returns null unless all three texts are JSON. Only a
 * field that both sides changed is a conflict. `join` returns valid JSON for any choices.
 * @param {string[]} texts base, mine and theirs
 */
export function mergeFields(texts) {
  const sides = texts.flatMap((text) => parseTree(text) ?? []);
  if (sides.length < 3) return null;
  /** @type {Hunk[]} */
  const hunks = [];
  const isSame = (/** @type {Hunk | undefined} */ hunk) => hunk && [hunk.mine, hunk.theirs].every(
    (side) => side.length === hunk.base.length && side.every((line, i) => line === hunk.base[i]),
  );
  /** @type {string[] | null} the unchanged lines at the end of `hunks`, which share one hunk */
  let run = null;
  for (const hunk of mergeNodes(sides, "", "")) {
    const [base, mine, theirs] = [hunk.base, hunk.mine, hunk.theirs].map((side) => side.map((line) => line + "\n"));
    if (!isSame(hunk)) {
      hunks.push({ ...hunk, base, mine, theirs });
      run = null;
    } else if (run) for (const line of base) run.push(line);
    else hunks.push({ base: run = base, mine: base, theirs: base, clash: false });
  }
  const join = (/** @type {("mine" | "theirs" | "both")[]} */ choices) => merged(hunks, choices).slice(0, -1).split("\n")
    .map((line, i, all) => (needsComma(line, all[i + 1]) ? line + "," : line)).join("\n");
  return { hunks, join };
}
