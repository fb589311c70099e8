// Runs a line: a command, and what its output goes through.
import { fromText, toText } from "../core/bytes.js";
import { session } from "../core/session.js";
import { asJson, commands } from "./commands.js";
import { commandOf } from "./complete.js";
import { jq } from "./jq.js";
import { line as textOf } from "./kv.js";
import { digits } from "./units.js";
import { choice, parse, words } from "./words.js";
import { texts } from "../texts.js";

/** @typedef {import("./commands.js").Cell} Cell */
/** @typedef {import("./commands.js").Output} Output */

/** How many values of a command are names, which are texts; keys and values are bytes. */
const NAMES = { user: 2, role: 1, member: 1, snapshot: 1 };
const GLOBAL = ["write-out=", "w=", "endpoints=", "command-timeout=", "dial-timeout=", "user=", "password="];
const FORMS = { simple: "simple", table: "simple", json: "json", fields: "fields" };

/** @param {Cell} cell */
function cellBytes(cell) {
  if (typeof cell === "string") return fromText(cell);
  return "key" in cell ? cell.key : cell.value;
}
/** @param {Cell} cell */
export const cellText = (cell) => (typeof cell === "string" ? cell : textOf(cellBytes(cell)));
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
  const not = values.includes("-v");
  if (name === "count" || (name === "wc" && values[0] === "-l")) return { rows: [[String(rows.length)]] };
  if (name === "head") return { head, rows: rows.slice(0, Number(values.at(-1)?.replace("-", "") ?? 10)) };
  if (name === "jq") return selected(output, toText(values.filter((value) => !value.startsWith("-")).at(-1) ?? ".") ?? "");
  const patterns = values.filter((value) => value !== "-v" && value !== "-F");
  if (name !== "grep" || patterns.length !== 1 || patterns[0].startsWith("-")) throw new Error(texts.query.filters);
  const wanted = toText(patterns[0]) ?? "";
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
 * Plans a line whose substitutions have run. Throws for anything that it would not do as a shell and etcdctl do.
 * @param {{pipe: string[][], operators: string[]}} read
 */
function planExpanded(read) {
  const [given, ...filters] = read.pipe;
  if (BEFORE.test(given[0])) given.splice(0, given.indexOf("etcdctl") + 1); // also as typed for a container
  // Flags that hold for every command may stand in front of it.
  const leading = [];
  while (given[0]?.startsWith("--")) leading.push(...given.splice(0, given[0].includes("=") ? 1 : 2));
  const command = commandOf(given);
  if (!command) throw new Error(texts.query.unknown(given.slice(0, 2).join(" ")));
  if (read.operators.length > 0 && command.name !== "txn") throw new Error(texts.query.operator("<<<"));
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
  const form = choice(parsed.flags, "write-out", FORMS) ?? choice(parsed.flags, "w", FORMS) ?? "simple";
  if (follow && (form !== "simple" || filters.length > 0)) throw new Error(texts.query.endless(command.name));
  filters.reduce(filtered, { rows: [] }); // An invalid filter must fail before the command runs.
  return {
    name: command.name, loss: typeof loss === "function" ? loss(parsed) : loss ?? false, secret: secret?.(parsed), parsed, follow,
    run: async () => {
      const output = await run?.(parsed) ?? { rows: [] };
      return { ...filters.reduce(filtered, formed(output, form)), omission: output.omission };
    },
  };
}

/** @typedef {ReturnType<typeof planExpanded>} Plan */

/** Runs a command in $( ), and returns the bytes that etcdctl would print. @param {string} line */
async function outputOf(line) {
  const inner = await plan(line.trim());
  if (inner.loss || inner.secret || inner.follow) throw new Error(texts.query.interactive(inner.name));
  const { rows, omission } = await inner.run();
  if (omission && inner.parsed.flags.limit === undefined) throw new Error(texts.query.incomplete);
  return rows.map((row) => row.map(cellBytes).join(", ")).join("\n").replace(/\n+$/, "");
}

/**
 * Runs the commands in a line's $( ), and plans the line itself.
 * @param {string} line @returns {Promise<Plan>}
 */
export async function plan(line) {
  /** @type {string[]} */
  const inner = [];
  const read = words(line, (command) => {
    inner.push(command);
    return "";
  });
  if (!read) throw new Error(texts.query.quote);
  const operator = read.operators.find((one) => one !== "<<<");
  if (operator) throw new Error(texts.query.operator(operator));
  /** @type {string[]} */
  const outputs = [];
  for (const command of inner) outputs.push(await outputOf(command));
  return planExpanded(words(line, () => outputs.shift() ?? "") ?? read);
}
