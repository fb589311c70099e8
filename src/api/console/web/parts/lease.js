// Shows the remaining time of leases. Only leases that are on the screen are looked up.
import m from "mithril";
import { link } from "../core/api.js";
import { span } from "../model/units.js";
import { leaseLeft } from "../model/write.js";
import { texts } from "../texts.js";

const TICK_MS = 1000;
const STALE_MS = 5000; // the owner may have renewed the lease
const LOOKUPS_PER_TICK = 32;
const WARN_SECONDS = 10;
const OVERDUE_MS = 2 * TICK_MS; // after the end of a countdown; the lease may have been renewed or have expired

/**
 * The latest lookup of each lease. `end` is null if the lease has expired, and absent if the lookup failed
 * or there is no leader to ask. Times are those of `performance.now`.
 * @type {Map<string, {at: number, end?: number | null}>}
 */
const known = new Map();
/** The leases that were drawn since the last tick. @type {Set<string>} */
const drawn = new Set();
let running = false;

/** @param {string} id */
async function lookUp(id) {
  const end = link.local ? undefined : await leaseLeft(id).then((lease) => lease && performance.now() + lease.left * 1000, () => undefined);
  known.set(id, { at: performance.now(), end });
}

/** Ends when a redraw shows no lease, or when the tab is hidden and so does not redraw. */
async function tick() {
  for (const id of known.keys()) if (!drawn.has(id)) known.delete(id);
  running = drawn.size > 0;
  if (!running) return;
  const now = performance.now();
  const at = (/** @type {string} */ id) => known.get(id)?.at ?? -STALE_MS;
  const due = [...drawn].filter((id) => now >= Math.min(at(id) + STALE_MS, known.get(id)?.end ?? Infinity));
  // One at a time: lookups hang when the leader fails, and must not occupy all of the browser's connections.
  for (const id of due.sort((a, b) => at(a) - at(b)).slice(0, LOOKUPS_PER_TICK)) {
    if (performance.now() - now < TICK_MS) await lookUp(id);
  }
  drawn.clear();
  m.redraw();
  setTimeout(tick, TICK_MS);
}

/** The time that a lease has left, counted down; nothing for a key without one. @param {string} [id] */
export function timeLeft(id = "0") {
  if (id === "0") return null;
  drawn.add(id);
  if (!running) setTimeout(tick);
  running = true;
  const end = known.get(id)?.end;
  if (end === undefined || (end !== null && performance.now() > end + OVERDUE_MS)) return m("span.dim", texts.value.leased);
  const seconds = end === null ? 0 : (end - performance.now()) / 1000;
  return m("span", { class: seconds < WARN_SECONDS ? "warn" : "dim" }, end === null ? texts.value.leaseOver : texts.value.leaseLeft(span(seconds)));
}
