// The page's icons: strokes of 1.5 on a square of 16.
import m from "mithril";

const PATHS = {
  keys: "M6.5 9.5a3.5 3.5 0 1 1 2.2-1.4L14 13.5M11 10.5l1.8-1.8M4.8 5.2h.01",
  search: "M7 12A5 5 0 1 0 7 2a5 5 0 0 0 0 10Zm3.6-1.4L14 14",
  changes: "M5 2v9m0 0L2.5 8.5M5 11l2.5-2.5M11 14V5m0 0L8.5 7.5M11 5l2.5 2.5",
  leases: "M8 14A6 6 0 1 0 8 2a6 6 0 0 0 0 12Zm0-9.5V8l2.3 1.5",
  access: "M8 7.5a2.7 2.7 0 1 0 0-5.4 2.7 2.7 0 0 0 0 5.4ZM2.5 14c.4-2.6 2.6-4 5.5-4s5.1 1.4 5.5 4",
  cluster: "M2.5 2.5h11v4.5h-11ZM2.5 9h11v4.5h-11ZM5 4.8h.01M5 11.3h.01",
  query: "M2.5 4 6 7.8 2.5 11.5M8 12h5.5",
  folder: "M1.8 12.5v-9h4.4l1.5 1.8h6.5v7.2Z",
  twist: "m6 4 4 4-4 4",
  copy: "M5.5 5.5h8v8h-8ZM10.5 5.5v-3h-8v8h3",
  more: "M3 8h.01M8 8h.01M13 8h.01",
  plus: "M8 3v10M3 8h10",
  close: "m4 4 8 8m0-8-8 8",
  theme: "M13.5 9.7A6 6 0 0 1 6.3 2.5a6 6 0 1 0 7.2 7.2Z",
  back: "M9.5 3.5 5 8l4.5 4.5",
  again: "M13.5 8a5.5 5.5 0 1 1-1.8-4.1M13.5 2v3h-3",
  pause: "M5.5 3.5v9M10.5 3.5v9",
  play: "m5 3 8 5-8 5Z",
};

/** @param {keyof typeof PATHS} name @param {number} [size] */
export const icon = (name, size = 16) => m("svg", {
  width: size, height: size, viewBox: "0 0 16 16", fill: "none", stroke: "currentColor",
  "stroke-width": name === "more" ? 2.4 : 1.5, "stroke-linecap": "round", "stroke-linejoin": "round",
  "aria-hidden": "true",
}, m("path", { d: PATHS[name] }));
