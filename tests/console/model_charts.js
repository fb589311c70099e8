// Fitting a chart's samples and time labels to its width.
import { isIsolated, smoothed } from "../../src/api/console/web/model/smooth.js";
import { timeTicks } from "../../src/api/console/web/model/ticks.js";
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

  const ticks = (seconds, width) => timeTicks(0, seconds * 1000, width).map(({ value }) => value / 1000);
  equal("labels with seconds need a wide chart", [ticks(120, 212), ticks(120, 400)], [[0, 60, 120], [0, 30, 60, 90, 120]]);
  equal("20 minutes in a narrow chart", ticks(1200, 212), [0, 600, 1200]);
  equal("6 hours", ticks(21600, 212), [0, 7200, 14400, 21600]);
  equal("a hidden chart has no labels", ticks(60, -52), []);
});
