// Keeps the latest status of the members, for the health display and for links to their consoles.
import { own } from "./api.js";

/** @typedef {import("../model/members.js").Member} Member */

const EVERY = 4000;
let asked = -Infinity;
let received = 0;

/** The latest response of the `cluster` endpoint. `now` is the server's time of that response. */
export const known = { members: /** @type {Member[]} */ ([]), now: 0 };

/** @param {import("../model/members.js").Cluster} cluster */
export function remember({ members, now }) {
  Object.assign(known, { members, now });
  asked = received = performance.now();
}

/** The time by the member's clock, because the browser's may be wrong. */
export const serverNow = () => (known.now ? known.now + performance.now() - received : Date.now());

/** Polls the members, unless the Cluster page has just done so. */
export async function learn() {
  if (performance.now() - asked < EVERY) return;
  asked = performance.now();
  const cluster = await own("cluster").catch(() => undefined);
  if (cluster) remember(cluster);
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

export const others = () => known.members.filter((one) => !one.self && consoleOf(one));
