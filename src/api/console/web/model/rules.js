// Finds in the audit logs the changes of space limits and revocations, which have no revision.
import { own } from "../core/api.js";
import { unnamed } from "../core/bytes.js";
import { session } from "../core/session.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/**
 * `mod` is the revision that the change followed. Only a limit has a `prefix`.
 * @typedef {{mod: number, time: number, user: string, address: string, action: string, subject: string,
 *   uncertain?: boolean, prefix?: Bytes}} RuleChange
 */

const LIMIT = 1000;

/**
 * Returns the changes that concern the keys below a prefix, the newest first. A revocation concerns all keys.
 * @param {Bytes} prefix @param {AbortSignal} signal @returns {Promise<RuleChange[]>}
 */
export async function findRuleChanges(prefix, signal) {
  if (!session.root) return [];
  const { rules = [] } = await own("audit", { rules: true, limit: LIMIT }, signal) ?? {};
  /** @type {RuleChange[]} */
  const changes = rules.map((/** @type {any} */ one) => ({ ...one, mod: one.after, prefix: unnamed(one, "k") }));
  return changes.filter((one) => (one.prefix === undefined
    ? prefix === "" || prefix === "/" : one.prefix.startsWith(prefix) || prefix.startsWith(one.prefix)));
}
