// Follows the space limits under a prefix, and decides which keys they refuse.
import { own } from "../core/api.js";
import { named, unnamed } from "../core/bytes.js";

/** @typedef {{limit_bytes: number, used_bytes: number, inherited?: boolean, refusing?: boolean}} Limit */

const POLL_MS = 5000;

/**
 * A key that is in no folder inherits a limit for itself alone.
 * @param {Limit} limit @param {string} key a key or a folder
 * @returns {boolean}
 */
export function covers(limit, key) {
  const prefix = unnamed(limit, "k") ?? "";
  return limit.inherited && !prefix.endsWith("/") ? key === prefix : key.startsWith(prefix);
}

/**
 * Polls the limits that refuse writes. After a failed request, the last result stays.
 * @param {string} prefix @param {(refusing: Limit[]) => void} onchange
 * @returns {() => void} stops the polling
 */
export function followRefusals(prefix, onchange) {
  const stopped = new AbortController();
  let [timer, last] = [0, "[]"];
  const poll = async () => {
    const response = await own("limits", named("prefix", prefix), stopped.signal).catch(() => undefined);
    if (stopped.signal.aborted) return;
    timer = setTimeout(poll, POLL_MS);
    if (!response) return;
    const refusing = response.limits.filter((/** @type {Limit} */ limit) => limit.refusing);
    const now = JSON.stringify(refusing.map((/** @type {Limit} */ limit) => unnamed(limit, "k")));
    if (now !== last) onchange(refusing);
    last = now;
  };
  poll();
  return () => {
    stopped.abort();
    clearTimeout(timer);
  };
}
