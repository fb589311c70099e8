// Two texts that began as one, brought together: what only one side changed is
// taken, where both did the user chooses.
import { diffArrays } from "diff";

/**
 * @typedef {{base: string[], mine: string[], theirs: string[], clash: boolean, exclusive?: boolean}} Hunk
 * lines; the three are equal where neither side changed anything. `exclusive`: a conflict cannot keep both sides
 */

/**
 * Texts as lines that keep their ends.
 * @param {string} text
 */
export const linesOf = (text) => text.match(/[^\n]*\n|[^\n]+$/g) ?? [];

/**
 * What each line of the base became, and what came before it.
 * @param {string[]} base
 * @param {string[]} other
 */
function edits(base, other) {
  /** @type {{from: number, to: number, lines: string[]}[]} */
  const found = [];
  let at = 0;
  for (const part of diffArrays(base, other)) {
    const last = found.at(-1);
    const goesOn = last && last.to === at;
    if (part.added) {
      if (goesOn) last.lines.push(...part.value);
      else found.push({ from: at, to: at, lines: [...part.value] });
    } else {
      if (part.removed) {
        if (goesOn) last.to += part.value.length;
        else found.push({ from: at, to: at + part.value.length, lines: [] });
      }
      at += part.value.length;
    }
  }
  return found;
}

/** A side's lines for base[from, to), given its edits within. */
function sideOf(
  /** @type {string[]} */ base, /** @type {ReturnType<typeof edits>} */ within, /** @type {number} */ from,
  /** @type {number} */ to,
) {
  const found = [];
  let at = from;
  for (const edit of within) {
    found.push(...base.slice(at, edit.from), ...edit.lines);
    at = edit.to;
  }
  return [...found, ...base.slice(at, to)];
}

/** @param {string} baseText @param {string} mineText @param {string} theirsText @returns {Hunk[]} */
export function merge(baseText, mineText, theirsText) {
  const base = linesOf(baseText);
  const mine = edits(base, linesOf(mineText));
  const theirs = edits(base, linesOf(theirsText));
  /** @type {Hunk[]} */
  const hunks = [];
  let at = 0;
  while (mine.length || theirs.length) {
    const from = Math.min(mine[0]?.from ?? Infinity, theirs[0]?.from ?? Infinity);
    let to = from;
    const [ours, others] = [[], []];
    // What touches belongs together, or two inserts at one place would have no order.
    for (let grown = true; grown;) {
      grown = false;
      for (const [side, taken] of [[mine, ours], [theirs, others]]) {
        while (side.length && side[0].from <= to) {
          const edit = side.shift();
          to = Math.max(to, edit.to);
          taken.push(edit);
          grown = true;
        }
      }
    }
    if (from > at) hunks.push(same(base.slice(at, from)));
    const [left, right] = [sideOf(base, ours, from, to), sideOf(base, others, from, to)];
    hunks.push({
      base: base.slice(from, to), mine: left, theirs: right,
      clash: ours.length > 0 && others.length > 0 && left.join("") !== right.join(""),
    });
    at = to;
  }
  if (at < base.length) hunks.push(same(base.slice(at)));
  return hunks;
}

const same = (/** @type {string[]} */ lines) => ({ base: lines, mine: lines, theirs: lines, clash: false });

/**
 * The text, given which side each clash takes; one not yet chosen is mine.
 * @param {Hunk[]} hunks @param {("mine" | "theirs" | "both")[]} choices by index of the hunk
 */
export function merged(hunks, choices) {
  return hunks.map((hunk, i) => {
    if (!hunk.clash) return hunk.mine.join("") === hunk.base.join("") ? hunk.theirs : hunk.mine;
    if (choices[i] === "both") return [...hunk.theirs, ...hunk.mine];
    return choices[i] === "theirs" ? hunk.theirs : hunk.mine;
  }).flat().join("");
}

/**
 * What a save changes, line by line, with a few lines around.
 * @param {string} [before] @param {string} [after] @param {number} [around]
 * @returns {{sign: " " | "+" | "-" | "~", text: string}[]} "~" stands for lines left out
 */
export function changedLines(before = "", after = "", around = 3) {
  /** @type {{sign: " " | "+" | "-" | "~", text: string}[]} */
  const found = [];
  const parts = diffArrays(linesOf(before), linesOf(after));
  parts.forEach((part, i) => {
    const sign = part.added ? "+" : part.removed ? "-" : " ";
    const row = (/** @type {string} */ text) => found.push({ sign, text });
    const head = i === 0 ? 0 : around;
    const tail = i === parts.length - 1 ? 0 : around;
    if (sign !== " " || part.value.length <= head + tail + 1) {
      part.value.forEach(row);
      return;
    }
    part.value.slice(0, head).forEach(row);
    found.push({ sign: "~", text: String(part.value.length - head - tail) });
    part.value.slice(part.value.length - tail).forEach(row);
  });
  return found;
}
