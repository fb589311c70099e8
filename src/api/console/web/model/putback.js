// A prefix put back to how it was: which writes that takes, each failing if its key
// has changed since it was looked at.
import { call, keyValue, rangeRequest } from "../core/api.js";
import { session } from "../core/session.js";
import { write } from "./write.js";

/** @typedef {{key: string, was?: {mod: number, size: number}, is?: {mod: number, size: number}, same: boolean}} Changed */

/**
 * The values of keys at a revision.
 * @param {string[]} keys
 * @param {number} rev
 */
async function valuesAt(keys, rev) {
  const answer = await call(
    "/v3/kv/txn", { success: keys.map((key) => ({ request_range: rangeRequest({ key, rev }) })) },
  );
  return (answer.responses ?? []).map((/** @type {any} */ one) => keyValue(one.response_range.kvs[0]));
}

/**
 * Puts the keys back to revision `from`. Gives how many were, and stops at the first
 * batch of which a key has changed.
 * @param {Changed[]} changed @param {number} from @param {(done: number) => void} onstep
 */
export async function putBack(changed, from, onstep) {
  for (let i = 0; i < changed.length; i += session.maxTxnOps) {
    const some = changed.slice(i, i + session.maxTxnOps);
    const old = some.filter((one) => one.was);
    const values = old.length ? await valuesAt(old.map((one) => one.key), from) : [];
    const { done } = await write({
      when: some.map(({ key, is }) => /** @type {import("./change.js").Condition} */ (
        { key, target: is ? "mod" : "create", is: "=", value: is?.mod ?? 0 }
      )),
      then: some.map((one) => (one.was ? {
        put: one.key, value: values[old.indexOf(one)].value, lease: one.is ? "keep" : "0",
      } : { del: one.key })),
    });
    if (!done) return i;
    onstep(i + some.length);
  }
  return changed.length;
}
