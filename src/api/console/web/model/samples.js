// The member's figures of the last 15 minutes or 6 hours: all of them at first, then
// what has come since.
import { own } from "../core/api.js";

/** @typedef {{step: number, end: number, series: Record<string, (number | null)[]>}} Samples */

export const SPANS = /** @type {const} */ ({ 1: 15 * 60, 10: 6 * 3600 }); // seconds, by step

/**
 * A member that was started anew knows nothing of the time between.
 * @param {Samples | undefined} had @param {Samples} came
 * @returns {Samples}
 */
export function joined(had, came) {
  if (!had || had.step !== came.step) return came;
  const most = SPANS[/** @type {1 | 10} */ (came.step)] / came.step;
  const passed = Math.min(most, Math.round((came.end - had.end) / 1000 / came.step));
  const series = Object.fromEntries(Object.entries(came.series).map(([name, points]) => {
    const between = Array(Math.max(0, passed - points.length)).fill(null);
    return [name, [...(had.series[name] ?? []), ...between, ...points].slice(-most)];
  }));
  return { ...came, series };
}

/**
 * Undefined where the server has none.
 * @param {Samples | undefined} had @param {1 | 10} step @param {AbortSignal} signal
 * @returns {Promise<Samples | undefined>}
 */
export async function samples(had, step, signal) {
  const after = had?.step === step ? had.end : undefined;
  const came = await own("samples", { step, after }, signal);
  // A member that has started anew may be behind what was seen of it.
  if (came && after && came.end < after) return samples(undefined, step, signal);
  return came && joined(had, came);
}

/**
 * The points' sums; one that isn't known counts for nothing beside one that is.
 * @param {(number | null)[][]} several
 */
export const sums = (several) => several[0].map((_, i) => several.reduce(
  (/** @type {number | null} */ sum, one) => (one[i] === null ? sum : (sum ?? 0) + /** @type {number} */ (one[i])),
  null,
));
