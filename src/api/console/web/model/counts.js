// How many keys are in folders, where the server hasn't said: many counts in one
// transaction of etcd's.
import { call, rangeRequest } from "../core/api.js";
import { prefixEnd } from "../core/bytes.js";

const AT_ONCE = 100; // max-txn-ops is 128 if nobody changed it

/**
 * Fills in `keys` of the folders among the items.
 * @param {import("./listing.js").Item[]} items
 * @param {number} [rev]
 * @param {AbortSignal} [signal]
 */
export async function count(items, rev, signal) {
  const folders = items.filter((item) => item.folder && item.keys === undefined);
  for (let i = 0; i < folders.length; i += AT_ONCE) {
    const some = folders.slice(i, i + AT_ONCE);
    const success = some.map(
      ({ key }) => ({ request_range: rangeRequest({ key, end: prefixEnd(key), countOnly: true, rev }) }),
    );
    const answer = await call("/v3/kv/txn", { success }, signal);
    some.forEach((item, j) => {
      item.keys = Number(answer.responses?.[j]?.response_range?.count ?? 0);
      item.atLeast = false;
    });
  }
}
