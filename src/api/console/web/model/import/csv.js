// Reads the rows of a CSV file whose header has the columns "key" and "value".
import { dsvFormat } from "d3-dsv";
import { FileError, countLineBreaks } from "./text.js";

const HEADER_WITHIN = 20; // lines

/**
 * Finds the header, which also determines the delimiter. Titles and comments may precede it.
 * @param {string} text
 */
export function findHeader(text) {
  let line = 0;
  for (const { 1: row, index: at = 0 } of text.matchAll(/([^\r\n]*)(?:\r\n?|\n|$)/g)) {
    if (++line > HEADER_WITHIN) break;
    for (const delimiter of ",;\t|") {
      const names = row.split(delimiter).map((name) => name.trim().replace(/^"(.*)"$/, "$1").trim());
      const lower = names.map((name) => name.toLowerCase());
      if (lower.includes("key") && lower.includes("value")) return { at, line, delimiter, names };
    }
  }
  return null;
}

/**
 * Whether spaces around cells are layout rather than data: the header has some, or every row
 * has one after its first cell.
 * @param {string} table @param {string} delimiter
 */
function isPadded(table, delimiter) {
  const [header, ...rows] = table.split(/[\r\n]/).filter((row) => /[^\s,;|]/.test(row));
  const padded = new RegExp(`^(?:"[^"]*"|[^"${delimiter}]*)[${delimiter}][^\\S${delimiter}]`);
  return header.split(delimiter).some((name) => name !== name.trim()) || rows.every((row) => padded.test(row));
}

/**
 * Prepares a table for d3-dsv, which knows no padding, accepts an unclosed quote, and drops the
 * character after a closing one. Spaces inside quotes are always data.
 * @param {string} table @param {string} delimiter @param {number} firstLine
 */
function checkAndTrim(table, delimiter, firstLine) {
  const trim = isPadded(table, delimiter);
  const ends = `${delimiter}\\r\\n`;
  const pad = trim ? `[^\\S${ends}]*` : "";
  const cell = new RegExp(`(?:${pad}("[^"]*(?:""[^"]*)*")${pad}|(?!${pad}")([^${ends}]*))([${ends}]|$)`, "y");
  const parts = [];
  for (let at = 0; at < table.length; at = cell.lastIndex) {
    const [, quoted, plain, end] = cell.exec(table) ?? [];
    if (end === undefined) {
      throw new FileError(
        firstLine + countLineBreaks(table.slice(0, at)),
        'a quoted cell is not closed, or has text after its closing quote. Write a quote inside a cell as "".',
      );
    }
    if (trim) parts.push((quoted ?? plain.trim()) + end);
  }
  return trim ? parts.join("") : table;
}

/**
 * @param {string} text
 * @param {(warning: string) => void} warn
 * @returns {Generator<import("./records.js").Item>}
 */
export function* csvItems(text, warn) {
  const header = findHeader(text);
  if (!header) throw new FileError(1, "the CSV header is missing. Add a first line that names the columns: key,value");
  const { delimiter, names } = header;
  if (/[^\s,;|]/.test(text.slice(0, header.at).replace(/^sep=./, ""))) {
    warn(`The text above the header in line ${header.line} is ignored.`);
  }
  const table = text.slice(header.at);
  const trimmed = checkAndTrim(table, delimiter, header.line);
  if (trimmed !== table) warn("Spaces before and after cells are removed. To keep them, put the cell in double quotes.");
  const [head, ...rows] = dsvFormat(delimiter).parseRows(trimmed);
  let [next, padded] = [header.line + 1, 0];
  for (const cells of rows) {
    const line = next;
    next += 1 + countLineBreaks(cells.join(delimiter));
    if (!cells.join("").trim() || cells.every((/** @type {string} */ cell, /** @type {number} */ i) => (
      cells.length === head.length && cell === head[i]
    ))) continue;
    if (cells.length !== names.length) {
      throw new FileError(line, `the header has ${names.length} columns, but this row has ${cells.length}. ` +
        `Put a value that contains ${JSON.stringify(delimiter)} or a line break in double quotes.`);
    }
    const fields = names.map((name, i) => ({ name, line, kind: /** @type {const} */ ("string"), text: cells[i] }))
      .filter((field, i) => field.name || cells[i]);
    if (fields.some((field) => /^(key|value)$/i.test(field.name) && /^[ \t\xa0]|[ \t\xa0]$/.test(field.text))) padded ||= line;
    yield { line, fields, place: "row" };
  }
  if (padded) warn(`Some cells start or end with a space, first in line ${padded}. The spaces are imported.`);
}
