// A line as a shell reads it: words, quotes, pipes.
import { fromText } from "../core/bytes.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */

const ESCAPES = { n: "\n", t: "\t", r: "\r", 0: "\0", "\\": "\\", "'": "'", '"': '"' };
const PART = /'([^']*)'|\$'((?:[^'\\]|\\.)*)'|"((?:[^"\\]|\\.)*)"|\\(.)|(\s+)|(\|)|([^\s'"\\|$]+|\$)/suy;

/**
 * $'' of bash, and "" of Go.
 * @param {string} text
 * @returns {Bytes}
 */
export const unescape = (text) => text.split(/(\\x[0-9a-fA-F]{1,2}|\\.)/s).map((part, i) => {
  if (i % 2 === 0) return fromText(part);
  if (part[1] === "x") return String.fromCharCode(parseInt(part.slice(2), 16));
  return ESCAPES[part[1]] ?? fromText(part);
}).join("");

/**
 * The words of each command of a pipe, and where the last one begins; null where a
 * quote isn't closed.
 * @param {string} line @returns {{pipe: Bytes[][], last: number} | null}
 */
export function words(line) {
  /** @type {Bytes[][]} */
  const pipe = [[]];
  /** @type {Bytes | undefined} */
  let word;
  let last = 0;
  const end = () => {
    if (word !== undefined) pipe[pipe.length - 1].push(word);
    word = undefined;
  };
  PART.lastIndex = 0;
  while (PART.lastIndex < line.length) {
    const at = PART.lastIndex;
    const match = PART.exec(line);
    if (!match) return null;
    const [, single, dollar, double, escaped, blank, bar, plain] = match;
    if (blank !== undefined || bar !== undefined) {
      end();
      if (bar) pipe.push([]);
      last = PART.lastIndex;
      continue;
    }
    if (word === undefined) last = at;
    word = (word ?? "") + (dollar !== undefined ? unescape(dollar)
      : fromText(single ?? double?.replace(/\\(["\\$`])/g, "$1") ?? escaped ?? plain));
  }
  end();
  return { pipe, last };
}

/** @typedef {{values: Bytes[], flags: Record<string, Bytes | true>}} Arguments */

/**
 * Values and flags of a command; throws for a flag that it doesn't have.
 * @param {Bytes[]} given @param {string[]} known "prefix", "limit=" where a value follows, "w=" for -w
 * @returns {Arguments}
 */
export function parse(given, known) {
  /** @type {Arguments} */
  const found = { values: [], flags: {} };
  for (let i = 0; i < given.length; i++) {
    const [, name, value] = /^--?([a-z][\w-]*)(?:=(.*))?$/s.exec(given[i]) ?? [];
    if (given[i] === "--") {
      found.values.push(...given.slice(i + 1));
      break;
    }
    if (name === undefined) found.values.push(given[i]);
    else if (known.includes(name + "=")) {
      const next = value ?? given[++i];
      if (next === undefined) throw new Error(`flag needs an argument: --${name}`);
      found.flags[name] = next;
    } else if (!known.includes(name)) throw new Error(`unknown flag: --${name}`);
    else if (value !== "false") found.flags[name] = true;
  }
  return found;
}
