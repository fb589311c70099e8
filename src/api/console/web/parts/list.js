// A long list, of which only what can be seen is drawn. It draws its rows by itself, so
// that scrolling costs those that come into sight, and not the page.
import m from "mithril";

const BEYOND = 12; // rows drawn above and below what is seen
const STEP = 6; // rows that it scrolls by before others are drawn

/**
 * attrs: count, row(i, top) -> vnode (keyed, absolute, its top set by that), cursor, label,
 * onmove(i), onopen(i), onkey(event) -> taken, onend() when the last rows come into sight.
 */
export function List() {
  let [top, seen, height] = [0, 600, 28];
  /** @type {HTMLElement} */
  let element;
  /** @type {any} */
  let now;
  let [cursor, first] = [-1, 0];

  const draw = () => {
    top = Math.max(0, Math.min(top, now.count * height - seen));
    first = Math.floor(top / height / STEP) * STEP;
    const rows = [m("div", { key: "height", "aria-hidden": "true", style: { height: `${now.count * height}px` } })];
    const to = Math.min(now.count, first + STEP + Math.ceil(seen / height) + BEYOND);
    for (let i = Math.max(0, first - BEYOND); i < to; i++) rows.push(now.row(i, `${i * height}px`));
    m.render(element, rows);
    if (top + seen * 2 > now.count * height) now.onend?.();
  };
  const scrolled = (/** @type {any} */ event) => {
    event.redraw = false;
    top = element.scrollTop;
    if (Math.floor(top / height / STEP) * STEP !== first) draw();
  };
  // Asked for when the size changes only: the browser would have to lay out the page.
  const measure = () => {
    height = parseInt(getComputedStyle(element).getPropertyValue("--row"), 10) || 28;
    [top, seen] = [element.scrollTop, element.clientHeight];
    draw();
  };
  const reveal = (/** @type {number} */ i) => {
    if (i * height < top) top = i * height;
    else if ((i + 1) * height > top + seen) top = (i + 1) * height - seen;
    else return false;
    return true;
  };
  const keydown = (/** @type {KeyboardEvent} */ event, /** @type {any} */ attrs) => {
    if (event.ctrlKey || event.metaKey || event.altKey || attrs.onkey?.(event)) return;
    const page = Math.max(1, Math.floor(seen / height) - 1);
    const last = attrs.count - 1;
    const to = {
      ArrowDown: attrs.cursor + 1, j: attrs.cursor + 1, ArrowUp: attrs.cursor - 1, k: attrs.cursor - 1,
      PageDown: attrs.cursor + page, PageUp: attrs.cursor - page, Home: 0, End: last,
    }[event.key];
    if (event.key === "Enter" && attrs.cursor >= 0) attrs.onopen(attrs.cursor);
    else if (to !== undefined) attrs.onmove(Math.max(0, Math.min(last, to)));
    else return;
    event.preventDefault();
  };
  const observer = new ResizeObserver(measure);
  // The page is drawn anew behind what a row does: the event comes by here.
  const redraw = () => {};

  const created = (/** @type {any} */ { dom }) => {
    element = dom;
    observer.observe(dom); // tells the size at once
  };
  const updated = () => {
    const moved = now.cursor !== cursor && now.cursor >= 0 && reveal(now.cursor);
    cursor = now.cursor;
    draw();
    if (moved) element.scrollTop = top;
  };

  return {
    view: ({ attrs }) => {
      now = attrs;
      return m(".list[tabindex=0][role=listbox]", {
        class: attrs.class, "aria-label": attrs.label, "aria-multiselectable": "true",
        "aria-activedescendant": attrs.cursor >= 0 ? "row-" + attrs.cursor : false,
        onclick: redraw, onchange: redraw, onscroll: scrolled,
        onkeydown: (/** @type {KeyboardEvent} */ event) => keydown(event, attrs),
        // Here, not at the component: Mithril would use the element again with the rows in it.
        oncreate: created, onupdate: updated, onremove: () => observer.disconnect(),
      });
    },
  };
}
