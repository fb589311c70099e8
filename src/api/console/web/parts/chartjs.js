// The charts' library: lines on a scale of numbers, and no more of it.
import { Chart, LineController, LineElement, LinearScale, PointElement } from "chart.js/chart.mjs";

Chart.register(LineController, LineElement, LinearScale, PointElement);

export default Chart;
