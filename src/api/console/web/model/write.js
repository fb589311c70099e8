// Writes, each of which fails if somebody else was quicker.
import { call, keyValue, range } from "../core/api.js";
import { request } from "./change.js";

/** @typedef {import("../core/api.js").KeyValue} KeyValue */

/**
 * Does a change. What there is now instead comes in the order of its conditions.
 * @param {import("./change.js").Change} change
 * @returns {Promise<{done: boolean, rev: number, now: (KeyValue | null)[]}>}
 */
export async function write(change) {
  const answer = await call("/v3/kv/txn", request(change));
  const now = answer.succeeded ? [] : (answer.responses ?? []).map((/** @type {any} */ one) => {
    const kv = one.response_range?.kvs?.[0];
    return kv ? keyValue(kv) : null;
  });
  return { done: answer.succeeded ?? false, rev: Number(answer.header.revision), now };
}

/** @param {import("../core/bytes.js").Bytes} key @param {number} [rev] @param {AbortSignal} [signal] @returns {Promise<KeyValue | null>} */
export async function get(key, rev, signal) {
  return (await range({ key, rev }, signal)).kvs[0] ?? null;
}

/** @typedef {{kind: "none" | "keep" | "ttl" | "id", text: string}} LeaseChoice */

/**
 * The id of the lease that was chosen; grants a new one if it has to.
 * @param {LeaseChoice} choice
 * @param {string} before
 */
export async function leaseOf({ kind, text }, before) {
  if (kind === "keep") return before;
  if (kind === "id") return String(BigInt("0x" + text.trim()));
  if (kind === "ttl") return (await call("/v3/lease/grant", { TTL: text.trim() })).ID;
  return "0";
}

/**
 * Seconds left, or null when it has run out.
 * @param {string} id
 */
export async function leaseLeft(id) {
  const answer = await call("/v3/lease/timetolive", { ID: id });
  const left = Number(answer.TTL ?? 0);
  return left < 0 ? null : { left, granted: Number(answer.grantedTTL ?? 0) };
}
