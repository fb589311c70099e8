// A line as a shell reads it: words, quotes, pipes.
import { fromText } from "../core/bytes.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */

const ESCAPES = { a: "\x07", b: "\b", e: "\x1b", f: "\f", n: "\n", t: "\t", r: "\r", v: "\v", "\\": "\\", "'": "'", '"': '"' };
const ESCAPE = /(\\x[0-9a-fA-F]{1,2}|\\[0-7]{1,3}|\\u[0-9a-fA-F]{1,4}|\\U[0-9a-fA-F]{1,8}|\\.)/su;
const INNER = String.raw`\$\((?:[^()'"]|'[^']*'|"[^"]*")*\)`;
const PART = new RegExp(
  String.raw`'([^']*)'|\$'((?:[^'\\]|\\.)*)'|"((?:${INNER}|(?!\$\()[^"\\]|\\.)*)"|(${INNER})|\\(.)|([ \t\n]+)|(\|)|([^ \t\n'"\\|$]+|\$[\w{@*#?$!-]?)`,
  "suy",
);
const IN_DOUBLE_QUOTES = new RegExp(String.raw`(${INNER}|\\["\\$\x60])`, "su");
const OPERATOR = /<<<|[<>;&`()]|\$(?=[\w{@*#?$!-])/g;

/**
 * $'' of bash, and "" of Go.
 * @param {string} text
 * @returns {Bytes}
 */
export const unescape = (text) => text.split(ESCAPE).map((part, i) => {
  if (i % 2 === 0) return fromText(part);
  if (/^\\x./.test(part)) return String.fromCharCode(parseInt(part.slice(2), 16));
  if (/^\\u./i.test(part)) return fromText(String.fromCodePoint(Math.min(parseInt(part.slice(2), 16), 0x10ffff)));
  if (/^\\[0-7]/.test(part)) return String.fromCharCode(parseInt(part.slice(1), 8) & 0xff);
  return ESCAPES[part[1]] ?? fromText(part);
}).join("");

/** @typedef {(command: string) => Bytes} Substitute Returns the output of a command in $( ). */

/**
 * Also adds the operators that a shell expands inside double quotes to `operators`.
 * @param {string} text @param {Substitute} substitute @param {string[]} operators @returns {Bytes}
 */
const doubleQuoted = (text, substitute, operators) => text.split(IN_DOUBLE_QUOTES).map((part, i) => {
  if (i % 2 === 1) return part[0] === "$" ? substitute(part.slice(2, -1)) : part[1];
  operators.push(...part.match(OPERATOR)?.filter((one) => one === "$" || one === "`") ?? []);
  return fromText(part);
}).join("");

/**
 * Splits a line into the words of each command of a pipe. Also returns where the last word begins, and the
 * shell's other operators that are not quoted. Returns null if a quote is not closed.
 * As in a shell, the output of a substitution is data: it is at most split at blanks, and never parsed.
 * @param {string} line @param {Substitute} [substitute]
 * @returns {{pipe: Bytes[][], last: number, operators: string[]} | null}
 */
export function words(line, substitute = () => "") {
  /** @type {Bytes[][]} */
  const pipe = [[]];
  /** @type {string[]} */
  const operators = [];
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
    const [, single, dollar, double, inner, escaped, blank, bar, plain] = match;
    if (blank !== undefined || bar !== undefined) {
      end();
      if (bar) pipe.push([]);
      last = PART.lastIndex;
      continue;
    }
    if (word === undefined) last = at;
    if (word === undefined && plain?.startsWith("#")) operators.push("#");
    operators.push(...plain?.match(OPERATOR) ?? []);
    if (inner !== undefined) {
      for (const [i, field] of substitute(inner.slice(2, -1)).split(/[ \t\n]+/).entries()) {
        if (i > 0) end();
        if (field) word = (word ?? "") + field;
      }
    } else if (double !== undefined) word = (word ?? "") + doubleQuoted(double, substitute, operators);
    else word = (word ?? "") + (dollar !== undefined ? unescape(dollar) : fromText(single ?? escaped ?? plain));
  }
  end();
  return { pipe, last, operators };
}

/** @typedef {{values: Bytes[], flags: Record<string, Bytes | true>, password?: string}} Arguments */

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
    else if (/^(1|t|true)$/i.test(value ?? "true")) found.flags[name] = true;
    else if (/^(0|f|false)$/i.test(value)) delete found.flags[name];
    else throw new Error(`invalid value for --${name}: use true or false`);
  }
  return found;
}

/**
 * Returns what the value of a flag stands for, or undefined without the flag. Throws for an unknown value.
 * @template T
 * @param {Arguments["flags"]} flags @param {string} name @param {Record<string, T>} choices
 * @returns {T | undefined}
 */
export function choice(flags, name, choices) {
  if (flags[name] === undefined) return undefined;
  const found = Object.keys(choices).find((one) => one.toLowerCase() === String(flags[name]).toLowerCase());
  if (found === undefined) throw new Error(`invalid value for --${name}: use one of ${Object.keys(choices).join(", ")}`);
  return choices[found];
}
