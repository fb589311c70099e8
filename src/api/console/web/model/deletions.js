// Counts the keys that a Query command would delete, for its confirmation.
import { call, link } from "../core/api.js";
import { toText } from "../core/bytes.js";
import { rangeOf, txnRequest } from "./kv.js";
import { texts } from "../texts.js";

/** @typedef {{key: string, range_end?: string}} Range a key range in base64 */

/** @param {Range} range @returns {Promise<number>} */
async function countKeys({ key, range_end }) {
  const response = await call("/v3/kv/range", { key, range_end, count_only: true, serializable: link.local });
  return Number(response.count ?? 0);
}

/** @param {{request_delete_range?: Range}[]} operations @returns {Promise<number>} */
async function countBranch(operations) {
  let total = 0;
  for (const { request_delete_range: range } of operations) if (range) total += await countKeys(range);
  return total;
}

/**
 * Returns the confirmation text for a destructive command. The text has no key count if the
 * count fails, as it does for a user with write permission only.
 * @param {string} name @param {import("./words.js").Arguments} parsed @returns {Promise<string>}
 */
export async function confirmation(name, parsed) {
  try {
    if (name === "del") return texts.query.deletes(await countKeys(rangeOf(parsed)));
    if (name === "txn") {
      const { success, failure } = txnRequest(toText(parsed.values.join("").replace(/^<<</, "")) ?? "");
      return texts.query.mayDelete(Math.max(await countBranch(success), await countBranch(failure)));
    }
  } catch { /* running the command reports any error that matters */ }
  return texts.query.ask;
}
