// Chooses the labelled times of a chart's axis.

const STEPS = [30, 60, 120, 300, 600, 1800, 3600, 7200, 14400]; // seconds
// The outer labels are aligned inward, so two ticks need the width of 1.5 labels and a gap.
const PIXELS_WITH_SECONDS = 96;
const PIXELS = 64;

/**
 * Round times that are far enough apart for their labels.
 * @param {number} from @param {number} end in milliseconds @param {number} width of the axis in pixels
 */
export function timeTicks(from, end, width) {
  const fits = (/** @type {number} */ seconds) => seconds * 1000 * width / (end - from) >= (seconds < 60 ? PIXELS_WITH_SECONDS : PIXELS);
  const step = (STEPS.find(fits) ?? Infinity) * 1000;
  const ticks = [];
  for (let at = Math.ceil(from / step) * step; at <= end; at += step) ticks.push({ value: at });
  return ticks;
}
