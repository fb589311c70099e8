// Draws a sidebar that fits its content until the user resizes it. The width is kept in localStorage.
import m from "mithril";
import { texts } from "../texts.js";

const STORED = "chorad.treeWidth";
const MIN_PX = 160;
const MAX_SHARE = 0.5; // of the window; keys.css has the same limit
const STEP_PX = 24;

const maxWidth = () => Math.round(innerWidth * MAX_SHARE);

export function Sidebar() {
  let width = Number(localStorage.getItem(STORED)) || 0; // 0: fit the content
  /** @type {HTMLElement} */
  let element;

  /** @param {number} pixels */
  const resize = (pixels) => {
    width = Math.round(Math.max(MIN_PX, Math.min(pixels, maxWidth())));
    localStorage.setItem(STORED, String(width));
  };
  const fit = () => {
    width = 0;
    localStorage.removeItem(STORED);
  };
  /** @param {PointerEvent} event */
  const onpointerdown = (event) => {
    event.preventDefault(); // no text selection during the drag
    /** @type {HTMLElement} */ (event.currentTarget).setPointerCapture(event.pointerId);
  };
  /** @param {PointerEvent & {redraw: boolean}} event */
  const onpointermove = (event) => {
    event.redraw = /** @type {HTMLElement} */ (event.currentTarget).hasPointerCapture(event.pointerId);
    if (event.redraw) resize(event.clientX - element.getBoundingClientRect().left);
  };
  /** @param {KeyboardEvent} event */
  const onkeydown = (event) => {
    if (event.key === "ArrowLeft") resize((width || element.offsetWidth) - STEP_PX);
    else if (event.key === "ArrowRight") resize((width || element.offsetWidth) + STEP_PX);
    else if (event.key === "Enter") fit();
    else return;
    event.preventDefault();
  };

  return {
    /** @param {{dom: HTMLElement}} vnode */
    oncreate: ({ dom }) => { element = dom; },
    /** @param {{children: any}} vnode */
    view: ({ children }) => m(".sidebar", { class: width ? "" : "fit", style: { width: width ? `${width}px` : "" } }, [
      children,
      m(".resizer[role=separator][tabindex=0][aria-orientation=vertical]", {
        "aria-label": texts.keys.resize, title: texts.keys.resizeAbout,
        "aria-valuemin": MIN_PX, "aria-valuemax": maxWidth(), "aria-valuenow": width || false,
        onpointerdown, onpointermove, onkeydown, ondblclick: fit,
      }),
    ]),
  };
}
