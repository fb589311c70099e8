// Many keys at a time: those below a prefix, their values, and what is to become of them.
import { call, range, rangeRequest } from "../core/api.js";
import { named } from "../core/bytes.js";
import { move } from "./change.js";
import { page } from "./folder.js";
import { groups } from "./many.js";
import { texts } from "../texts.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/** @typedef {{key: Bytes, mod?: number, size?: number}} Row */

const PAGE = 2000;
const MOST = 100000; // keys that are held at a time
const AT_ONCE = 20; // requests

/**
 * All keys that begin with the prefix.
 * @param {Bytes} prefix
 */
export async function below(prefix) {
  /** @type {Row[]} */
  const found = [];
  let [after, rev] = [/** @type {Bytes | undefined} */ (undefined), 0];
  do {
    const read = await page({ prefix, sep: "", after, limit: PAGE, rev });
    found.push(...read.items);
    [after, rev] = [read.next, read.rev];
    if (found.length > MOST) throw new Error(texts.many.tooMany);
  } while (after !== undefined);
  return found;
}

/** @param {Row[]} rows */
const sized = (rows) => rows.map((row) => ({ ...row, bytes: 2 * row.key.length + (row.size ?? 0) }));

/**
 * Each under another name; the old one stays with `keep`.
 * @param {Row[]} rows @param {(key: Bytes) => Bytes} rename @param {boolean} keep @param {AbortSignal} signal
 * @returns {AsyncGenerator<import("./many.js").Part>}
 */
export async function* renamed(rows, rename, keep, signal) {
  for await (const some of groups(sized(rows), { ops: () => 2 })) {
    const answer = await call(
      "/v3/kv/txn", { success: some.map(({ key }) => ({ request_range: rangeRequest({ key }) })) }, signal,
    );
    for (const [i, { key, mod = 0, bytes }] of some.entries()) {
      const kv = answer.responses[i].response_range.kvs?.[0];
      const value = atob(kv?.value ?? "");
      // One that has changed since it was looked at fails by its revision.
      const change = move(
        { key, value, mod, lease: kv?.lease ?? "0", created: 0, version: 0 }, rename(key), keep,
      );
      yield { key, bytes, ...change };
    }
  }
}

/**
 * Each under a lease, "0" for none.
 * @param {Row[]} rows @param {string} lease
 * @returns {import("./many.js").Part[]}
 */
export const leased = (rows, lease) => rows.map(({ key, mod = 0 }) => ({
  key, bytes: 2 * key.length, when: [{ key, target: "mod", is: "=", value: mod }], then: [{ put: key, lease }],
}));

/**
 * The same as they are now; those that are gone are left out.
 * @param {Row[]} rows
 */
export async function renew(rows) {
  const found = [];
  for await (const some of groups(sized(rows), { ops: () => 1 })) {
    const answer = await call("/v3/kv/txn", {
      success: some.map(({ key }) => ({ request_range: rangeRequest({ key, keysOnly: true }) })),
    });
    for (const [i, row] of some.entries()) {
      const kv = answer.responses[i].response_range.kvs?.[0];
      if (kv) found.push({ ...row, mod: Number(kv.mod_revision) });
    }
  }
  return found;
}

/**
 * The keys as the server writes them into an export, all of one revision.
 * @param {Row[]} rows
 * @param {number} rev 0: as they are now
 */
export async function exported(rows, rev) {
  const parts = [];
  let keys = 0;
  for (let at = 0; at < rows.length;) {
    // The first answer says which revision the others have to be of.
    const some = rows.slice(at, at += rev ? AT_ONCE : 1);
    const answers = await Promise.all(some.map(({ key }) => range({ key, rev })));
    rev ||= answers[0].rev;
    const lines = answers.flatMap((answer) => answer.kvs).map(({ key, value, lease, ...kv }) => (
      JSON.stringify({
        ...named("k", key), ...named("v", value), ...kv, size: value.length,
        lease: lease === "0" ? undefined : lease,
      }) + "\n"
    ));
    keys += lines.length;
    parts.push(new Blob(lines)); // which the browser may keep on its disk
  }
  return new Blob([...parts, JSON.stringify({ keys, rev }) + "\n"]);
}
