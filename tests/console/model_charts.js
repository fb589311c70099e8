// Smoothing a chart's samples to its width.
import { isIsolated, smoothed } from "../../src/api/console/web/model/smooth.js";
import { equal, test } from "./check.js";

const values = (points) => points.map(({ y }) => y);

test(() => {
  const span = { from: 0, end: 7000, step: 1 };
  const samples = [1, 3, null, 5, null, null, 2, 4];
  equal("a wide chart shows every sample", values(smoothed(samples, span, 100)), samples);
  equal("a narrow chart shows means, and gaps stay gaps", smoothed(samples, span, 4),
    [{ x: 1000, y: 2 }, { x: 3000, y: 5 }, { x: 5000, y: NaN }, { x: 7000, y: 3 }]);
  equal("a new sample does not move the older windows",
    values(smoothed([...samples.slice(1), 9], { from: 1000, end: 8000, step: 1 }, 4)), [3, 5, NaN, 3, 9]);
  const points = smoothed([7, null, 1, 2, null, 5, null, 9], span, 100);
  equal("a sample without neighbours is isolated", values(points.filter((_, i) => isIsolated(points, i))), [7, 5, 9]);
  equal("a hidden chart has no width", smoothed(samples.slice(0, 7), { ...span, end: 6000 }, 0).length, 2);
});
