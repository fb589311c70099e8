// Decides how the table view presents its columns: which come first, their text and their width.
import { nameIn } from "./listing.js";
import { HEALTH } from "./services.js";
import { cellIn, columnName } from "./table.js";

/** @typedef {import("./table.js").Row} Row */
/**
 * `shared` is the start of every text in the column, which the cells omit. Widths are in pixels.
 * @typedef {{shared: string, min: number, max: number}} Fit
 * @typedef {(text: string) => number} Measure
 */

const DEFAULT_COLUMNS = 12;
const SHORTEN_FROM = 24; // characters
const SHARED_MIN = 5; // characters
const PROSE_FROM = 40; // characters
const MEASURED = 20; // the longest texts of a column
const [PROSE_PX, WHOLE_PX, MAX_PX] = [112, 300, 720];

// Years such as 0001, 1970 and 9999 mean "unset" or "never".
const ISO_TIME = /^20\d\d-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:?\d\d)$/;
const UNIX_TIME = /^(1[4-9]|2\d)\d{8}(\.\d+|\d{3})?$/;
// Names such as uptime and cpu_time are those of durations.
const TIME_NAME = /(health|heartbeat|(^|[./])time|timestamp|seen|_at)$/i;

/**
 * The time that a cell holds, in milliseconds; NaN for other text. A time without a zone is
 * ambiguous, and a number is a time only if the column's name says so.
 * @param {string} text @param {string} column
 */
export function timeIn(text, column) {
  if (ISO_TIME.test(text)) return Date.parse(text);
  if (!UNIX_TIME.test(text) || !TIME_NAME.test(column)) return NaN;
  return Number(text) * (Number(text) < 1e12 ? 1000 : 1);
}

/**
 * The start that long texts have in common, up to a punctuation mark.
 * @param {string[]} texts distinct, the longest first
 */
function sharedStart(texts) {
  if (texts.length < 2 || texts[0].length < SHORTEN_FROM) return "";
  let start = texts[texts.length - 1].slice(0, -1);
  for (const text of texts) while (!text.startsWith(start)) start = start.slice(0, -1);
  const [shared = ""] = /^[\w./:@-]*[./:_-]/.exec(start) ?? [];
  return shared.length < SHARED_MIN ? "" : shared;
}

/** @param {string} text @param {string} shared */
export const shorten = (text, shared) => (shared && text.startsWith(shared) ? "…" + text.slice(shared.length) : text);

/**
 * Names and titles get their full width. Prose and JSON share the rest of the page.
 * @param {string[]} texts of a column's cells @param {Measure} measure
 * @returns {Fit}
 */
export function fit(texts, measure) {
  const distinct = [...new Set(texts)].filter(Boolean).sort((a, b) => b.length - a.length);
  const shared = sharedStart(distinct);
  const max = Math.min(MAX_PX, Math.max(0, ...distinct.slice(0, MEASURED).map((text) => measure(shorten(text, shared)))));
  const median = distinct[distinct.length >> 1] ?? "";
  const isProse = median.length - shared.length > PROSE_FROM || /^[[{]/.test(median);
  return { shared, min: Math.min(max, isProse ? PROSE_PX : WHOLE_PX), max };
}

/**
 * The columns to show until the user chooses. One that only repeats the rows' names is left out.
 * @param {{name: string, main: boolean}[]} columns @param {Row[]} rows @param {string} prefix
 */
export function defaultColumns(columns, rows, prefix) {
  const repeatsName = (/** @type {string} */ name) => rows.every((row) => {
    const { text } = cellIn(row, name);
    return text === undefined || text === (row.folder ? nameIn(row.key, prefix).slice(0, -1) : nameIn(row.key, prefix));
  });
  const main = columns.filter((one) => one.main).slice(0, 2 * DEFAULT_COLUMNS).map((one) => one.name);
  const others = main.filter((name) => name === HEALTH || !repeatsName(name));
  return (others.length ? others : main).slice(0, DEFAULT_COLUMNS);
}

/**
 * Whether each word is in the row's name or in one of its values.
 * @param {Row} row @param {string[]} words in lower case @param {string} prefix
 */
export function hasWords(row, words, prefix) {
  if (!words.length) return true;
  const values = [...row.cells.values()].flatMap(({ text, members }) => (members?.size ? [...members.values()] : text));
  const text = [nameIn(row.key, prefix), ...values].join(" ").toLowerCase();
  return words.every((word) => text.includes(word));
}

/**
 * A field's heading omits the name of its key, unless another column would look the same.
 * @param {string} name @param {string[]} names of all visible columns @param {Row[]} rows
 */
export function heading(name, names, rows) {
  const field = (/** @type {string} */ one) => one.slice(one.indexOf(".") + 1);
  const isField = !rows.some((row) => row.cells.has(name));
  return columnName(isField && names.filter((one) => field(one) === field(name)).length === 1 ? field(name) : name);
}
