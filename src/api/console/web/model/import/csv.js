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
 * d3-dsv accepts an unclosed quote and drops the character after a closing one. Both lose data.
 * @param {string} text @param {string} delimiter @param {number} firstLine
 */
function checkQuotes(text, delimiter, firstLine) {
  const cell = new RegExp(`(?:"[^"]*(?:""[^"]*)*"|(?!")[^${delimiter}\\r\\n]*)(?:[${delimiter}\\r\\n]|$)`, "y");
  for (let at = 0; at < text.length; at = cell.lastIndex) {
    if (cell.test(text)) continue;
    throw new FileError(
      firstLine + countLineBreaks(text.slice(0, at)),
      'a quoted cell is not closed, or has text after its closing quote. Write a quote inside a cell as "".',
    );
  }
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
  checkQuotes(table, delimiter, header.line);
  const [head, ...rows] = dsvFormat(delimiter).parseRows(table);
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
    if (padded && head.some((/** @type {string} */ name) => name !== name.trim())) {
      throw new FileError(line, "the header and this row have spaces around the delimiter, which could be part of the data. Remove them.");
    }
    yield { line, fields, place: "row" };
  }
  if (padded) warn(`Some cells start or end with a space, first in line ${padded}. The spaces are imported.`);
}
