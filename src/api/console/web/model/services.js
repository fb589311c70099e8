// Recognizes the services of a registry among the rows of the table view. A service is a
// folder whose key `type` is "service". It is alive while it has the key `health`.
import { mayRead } from "../core/session.js";

/** @typedef {import("./table.js").Row} Row */

export const HEALTH = "health";

/**
 * A row does not count if the user may not read its `health` key, which would look missing.
 * @param {Row} row
 */
export const isService = (row) => row.cells.get("type")?.text === "service" && mayRead(row.key + HEALTH);

/** @param {Row} row */
export const lacksHealth = (row) => isService(row) && !row.cells.has(HEALTH);

/**
 * Moves the columns of the key `health` to the front. Services get that column even if none
 * has the key.
 * @param {{name: string, main: boolean}[]} columns @param {Row[]} rows
 */
export function healthFirst(columns, rows) {
  const own = columns.filter(({ name }) => name === HEALTH || name.startsWith(HEALTH + "."));
  if (!own.length && rows.some(isService)) own.push({ name: HEALTH, main: true });
  return [...own, ...columns.filter((column) => !own.includes(column))];
}
