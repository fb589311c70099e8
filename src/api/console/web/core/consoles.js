// The other members' consoles: the way on when this one doesn't answer.
import { own } from "./api.js";

/** @typedef {{name: string, self: boolean, console_urls?: string[]}} Member */

const EVERY = 5 * 60 * 1000;
/** @type {Member[]} */
let members = [];
let asked = 0;

/** @param {Member[]} told as `cluster` has them */
export function remember(told) {
  [members, asked] = [told, Date.now()];
}

/** Asks who they are, now and then: once this member is away it is too late. */
export async function learn() {
  if (Date.now() - asked < EVERY) return;
  asked = Date.now();
  const all = await own("cluster").catch(() => undefined);
  if (all) remember(all.members);
}

const isLocal = (/** @type {string} */ host) => /^(localhost|127\.[\d.]+|\[::1\])$/.test(host);

/**
 * Where the browser finds a member's console, at the place it is at now; undefined where
 * it doesn't. What means "this machine" does so to one on this machine only.
 * @param {Member} member
 * @param {{origin: string, hostname: string, hash: string}} [at]
 */
export function consoleOf(member, at = location) {
  const urls = (member.console_urls ?? []).filter((text) => URL.canParse(text)).map((text) => new URL(text))
    .filter((url) => /^https?:$/.test(url.protocol) && url.origin !== at.origin
      && (isLocal(at.hostname) || !isLocal(url.hostname)));
  const url = urls.find((one) => one.hostname === at.hostname) ?? urls[0];
  return url && `${url.origin}/${at.hash}`;
}

export const others = () => members.filter((one) => !one.self && consoleOf(one));
