// Reduces a chart's samples to as many points as its width can show.

/** @typedef {{x: number, y: number}} Point */

/**
 * Averages the samples in windows of whole steps. The windows are aligned to the clock, so a
 * new sample changes only the last point. A window without data has NaN.
 * @param {(number | null)[]} samples the last one is at `end`
 * @param {{from: number, end: number, step: number}} span `step` in seconds, the others in ms
 * @param {number} most how many points fit between `from` and `end`
 * @returns {Point[]}
 */
export function smoothed(samples, { from, end, step }, most) {
  const stepMs = step * 1000;
  const windowMs = stepMs * Math.max(1, Math.ceil((end - from) / stepMs / Math.max(1, most)));
  /** @type {Map<number, {x: number, sum: number, count: number}>} */
  const windows = new Map();
  samples.forEach((value, i) => {
    const x = end - (samples.length - 1 - i) * stepMs;
    const key = Math.floor(x / windowMs);
    const { sum, count } = windows.get(key) ?? { sum: 0, count: 0 };
    windows.set(key, value === null ? { x, sum, count } : { x, sum: sum + value, count: count + 1 });
  });
  return [...windows.values()].map(({ x, sum, count }) => ({ x, y: sum / count }));
}

/**
 * Whether no line reaches the point, because it has no neighbour with data.
 * @param {Point[]} points @param {number} i
 */
export const isIsolated = (points, i) => (
  Number.isFinite(points[i]?.y) && !Number.isFinite(points[i - 1]?.y) && !Number.isFinite(points[i + 1]?.y)
);
