// Writes the confirmation of a destructive Query command, with the number of keys that it would delete.
import { call, link } from "../core/api.js";
import { rangeOf, txnOf } from "./kv.js";
import { hostOf, isClusterUser, recordOf } from "./records.js";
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
 * Returns a warning if the command weakens one of the cluster's own users or deletes a revocation.
 * @param {string} name @param {string[]} values @returns {string | undefined}
 */
function accessWarning(name, [subject = "", role]) {
  if (name === "role delete") {
    if (subject === "root") return texts.query.deletesRootRole;
    const kind = recordOf(subject)?.kind;
    return kind === "revocation" || kind === "peer" ? texts.query.revives : undefined;
  }
  const weakens = name === "user delete" || (name === "user revoke-role" && role === "root");
  if (!weakens || !isClusterUser(subject)) return undefined;
  return hostOf(subject) === undefined ? texts.query.needsRoot : texts.query.needsHost;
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
      const { success, failure } = txnOf(parsed);
      return texts.query.mayDelete(Math.max(await countBranch(success), await countBranch(failure)));
    }
  } catch { /* running the command reports any error that matters */ }
  return accessWarning(name, parsed.values) ?? texts.query.ask;
}
