// Runs a line: a command, and what its output goes through.
import { show, toText } from "../core/bytes.js";
import { session } from "../core/session.js";
import { asJson, commands } from "./commands.js";
import { commandOf } from "./complete.js";
import { jq } from "./jq.js";
import { digits } from "./units.js";
import { parse, words } from "./words.js";
import { texts } from "../texts.js";

/** @typedef {import("./commands.js").Cell} Cell */
/** @typedef {import("./commands.js").Output} Output */

/** How many values of a command are names, which are texts; keys and values are bytes. */
const NAMES = { user: 2, role: 1, member: 1, snapshot: 1 };
const GLOBAL = ["write-out=", "w=", "endpoints=", "command-timeout=", "dial-timeout=", "hex", "user=", "password="];

/** @param {Cell} cell */
export const cellText = (cell) => (typeof cell === "string" ? cell : toText(cell.key) ?? show(cell.key));
/** @param {Cell[]} row */
const rowText = (row) => row.map(cellText).join("  ");

/**
 * Applies a jq path to the printed values, or to the response if the command printed none.
 * @param {Output} output
 * @param {string} path
 * @returns {Output}
 */
function selected({ values, json, rows }, path) {
  const ofResponse = !values && json !== undefined;
  const found = jq(values ?? (ofResponse ? [JSON.stringify(json)] : rows.map(rowText)), path);
  return { rows: found.map((text) => [text.startsWith('"') ? JSON.parse(text) : ofResponse ? asJson(JSON.parse(text)) : text]) };
}

/**
 * What stands behind a |.
 * @param {Output} output
 * @param {string[]} filter
 * @returns {Output}
 */
function filtered(output, [name, ...values]) {
  const { rows, head } = output;
  const not = values[0] === "-v";
  if (name === "count" || (name === "wc" && values[0] === "-l")) return { rows: [[String(rows.length)]] };
  if (name === "head") return { head, rows: rows.slice(0, Number(values.at(-1)?.replace("-", "") ?? 10)) };
  if (name === "jq") return selected(output, toText(values.filter((value) => !value.startsWith("-")).at(-1) ?? ".") ?? "");
  if (name !== "grep") throw new Error(texts.query.filters);
  const wanted = toText(values.at(-1) ?? "") ?? "";
  return { head, rows: rows.filter((row) => rowText(row).includes(wanted) !== not) };
}

/** @param {Output} output @param {unknown} form @returns {Output} */
function formed(output, form) {
  if (form === "json") return { rows: [[asJson(output.json ?? output.rows)]], json: output.json };
  if (form !== "fields") return output;
  const walk = (/** @type {string} */ name, /** @type {any} */ value) => (value && typeof value === "object"
    ? Object.entries(value).flatMap(
      ([key, one]) => walk(Array.isArray(value) ? name : `${name}${name && "."}${key}`, one),
    ) : [[`"${name}" : ${JSON.stringify(value)}`]]);
  return { rows: walk("", output.json ?? {}) };
}

const BEFORE = /^(sudo|docker|docker-compose|kubectl|etcdctl|\w+=.*)$/;

/**
 * What a line asks for. Throws where it can't be understood.
 * @param {string} line
 */
export function plan(line) {
  const read = words(line);
  if (!read) throw new Error(texts.query.quote);
  const [given, ...filters] = read.pipe;
  if (BEFORE.test(given[0])) given.splice(0, given.indexOf("etcdctl") + 1); // also as typed for a container
  // Flags that hold for every command may stand in front of it.
  const leading = [];
  while (given[0]?.startsWith("--")) leading.push(...given.splice(0, given[0].includes("=") ? 1 : 2));
  const command = commandOf(given);
  if (!command) throw new Error(texts.query.unknown(given.slice(0, 2).join(" ")));
  const { flags = [], least = 0, takes, loss, run, follow, secret } = commands[command.name];
  const parsed = parse([...leading, ...given.slice(command.length)], [...flags, ...GLOBAL]);
  // The console shows revisions with thousands separators.
  for (const [name, value] of Object.entries(parsed.flags)) {
    if (/(^|-)rev$|^limit$/.test(name) && value !== true) parsed.flags[name] = digits(value) || value;
  }
  if (command.name === "compact") parsed.values = parsed.values.map((value) => digits(value) || value);
  const names = NAMES[command.name.split(" ")[0]] ?? 0;
  parsed.values = parsed.values.map((value, i) => (i < names ? toText(value) ?? value : value));
  const wanted = least - (parsed.flags["ignore-value"] ? 1 : 0);
  if (parsed.values.length < wanted) throw new Error(texts.query.takes(command.name, takes));
  const [user] = String(parsed.flags.user ?? "").split(":");
  if (user && session.auth && user !== session.user) throw new Error(texts.query.user(user));
  return {
    name: command.name, loss: typeof loss === "function" ? loss(parsed) : loss ?? false, secret: secret?.(parsed), parsed, follow,
    run: async () => {
      const output = await run?.(parsed) ?? { rows: [] };
      return filters.reduce(filtered, formed(output, parsed.flags["write-out"] ?? parsed.flags.w));
    },
  };
}

const INNER = /\$'(?:[^'\\]|\\.)*'|'[^']*'|\$\(((?:[^()'"]|'[^']*'|"[^"]*")*)\)/gs;

/**
 * The line with what the lines within $( ) have answered.
 * @param {string} line
 */
export async function expand(line) {
  let [done, at] = ["", 0];
  for (const match of line.matchAll(INNER)) {
    if (match[1] === undefined) continue;
    const inner = plan(match[1].trim());
    if (inner.loss) throw new Error(texts.query.unconfirmed(inner.name));
    const { rows } = await inner.run();
    const from = match.index ?? 0;
    done += line.slice(at, from) + rows.map(rowText).join(" ");
    at = from + match[0].length;
  }
  return done + line.slice(at);
}
