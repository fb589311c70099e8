// The folders, opened one below the other.
import m from "mithril";
import { show as showBytes } from "../core/bytes.js";
import { here } from "../core/router.js";
import { icon } from "./icon.js";
import { moveFocus } from "./roving.js";
import { MAX_CHAIN, above, nameIn, onlyFolder } from "../model/listing.js";
import { page } from "../model/folder.js";
import { count } from "../model/counts.js";
import { texts } from "../texts.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/** @typedef {{open: boolean, folders?: import("../model/listing.js").Item[], more?: boolean}} Branch */

const MOST = 500; // folders shown of one

/** attrs: sep, rev, at (the folder that is looked at), changed (a number that grows when to look again) */
export function Tree() {
  /** @type {Map<Bytes, Branch>} */
  let branches = new Map();
  let [of, at, changed] = ["", "", 0];
  let tabStop = ""; // the folder that Tab reaches, if it is visible
  let scrollPending = false;

  const load = async (/** @type {Bytes} */ key, /** @type {any} */ attrs, chain = 0) => {
    const branch = branches.get(key) ?? { open: true };
    branches.set(key, branch);
    const read = await page({ prefix: key, sep: attrs.sep, limit: MOST, rev: attrs.rev }).catch(() => null);
    if (!read) return;
    // Only on the first load, so that a refresh does not undo the user's collapsing.
    const only = branch.folders ? undefined : onlyFolder(read);
    if (only !== undefined && chain < MAX_CHAIN && !branches.has(only)) load(only, attrs, chain + 1);
    branch.folders = read.items.filter((item) => item.folder);
    branch.more = read.next !== undefined;
    m.redraw();
    await count(branch.folders, attrs.rev).catch(() => {});
    m.redraw();
  };
  const show = (/** @type {Bytes} */ key, /** @type {any} */ attrs) => {
    const known = branches.get(key);
    if (known) known.open = true;
    if (!known?.folders) load(key, attrs);
  };
  const follow = (/** @type {any} */ attrs) => {
    const now = `${attrs.sep} ${attrs.rev}`;
    if (now !== of) branches = new Map();
    if (
      now === of && changed !== attrs.changed
    ) for (const [key, branch] of branches) if (branch.open) load(key, attrs);
    if (now !== of || at !== attrs.at) {
      pathTo(attrs).forEach((key) => show(key, attrs));
      [tabStop, scrollPending] = [attrs.at, true];
    }
    [of, at, changed] = [now, attrs.at, attrs.changed];
  };
  /** The open folder's row exists only after all its ancestors have loaded. */
  const scrollToOpen = (/** @type {{dom: HTMLElement}} */ { dom }) => {
    const row = scrollPending && dom.querySelector("[aria-selected=true]");
    if (!row || !dom.clientHeight) return;
    scrollPending = false;
    const [inner, outer] = [row.getBoundingClientRect(), dom.getBoundingClientRect()];
    if (inner.top < outer.top || inner.bottom > outer.bottom) dom.scrollTop += inner.top - outer.top - outer.height / 2;
  };
  /** Tab goes to the outermost collapsed folder if the preferred one is hidden or gone. */
  const visibleTabStop = (/** @type {any} */ attrs) => {
    let visible = "";
    for (const key of pathTo({ at: tabStop, sep: attrs.sep }).slice(1)) {
      const parent = branches.get(visible);
      if (!parent?.open || !childrenOf(parent, visible, attrs).some((child) => child.key === key)) break;
      visible = key;
    }
    return visible;
  };
  // One flat list of rows, each with a key.
  const draw = (/** @type {any[]} */ rows, /** @type {any} */ item, /** @type {Bytes} */ parent, /** @type {number} */ depth, /** @type {any} */ attrs) => {
    const branch = branches.get(item.key);
    const isOpen = branch?.open ?? false;
    const toggle = () => (isOpen && branch ? (branch.open = false) : show(item.key, attrs));
    const leaf = branch?.folders?.length === 0;
    const name = item.key ? showBytes(item.key) : texts.keys.root;
    rows.push(m(".node[role=treeitem]", {
      key: "/" + item.key, "aria-level": depth + 1, "aria-selected": String(item.key === attrs.at),
      "aria-expanded": leaf ? false : String(isOpen),
      style: { paddingLeft: `${4 + depth * 14}px` },
    }, [
      m(
        "button.twist[tabindex=-1]",
        {
          class: isOpen ? "open" : "", onclick: toggle, disabled: leaf,
          "aria-label": isOpen ? texts.keys.collapse(name) : texts.keys.expand(name),
        },
        leaf ? null : icon("twist", 12),
      ),
      m("a.cut", {
        href: here({ in: item.key, key: "", starts: "", after: "" }),
        title: name, tabindex: item.key === attrs.tabStop ? 0 : -1,
        onfocus: (/** @type {Event & {redraw: boolean}} */ event) => {
          event.redraw = tabStop !== item.key;
          tabStop = item.key;
        },
        onkeydown: (/** @type {KeyboardEvent} */ event) => steer(event, isOpen && !leaf, leaf ? () => {} : toggle),
      },
        item.key ? nameIn(item.key, parent) : texts.keys.root),
      m("span.count.dim", texts.keys.short(item.keys, item.atLeast)),
    ]));
    if (!isOpen || !branch) return;
    for (const child of childrenOf(branch, item.key, attrs)) draw(rows, child, item.key, depth + 1, attrs);
    if (branch.more) {
      rows.push(m(
        "a.node.dim[tabindex=-1]",
        {
          "aria-label": texts.keys.moreFolders(name), title: texts.keys.moreFolders(name),
          key: "+" + item.key, href: here({ in: item.key, key: "" }),
          style: { paddingLeft: `${38 + depth * 14}px` },
        },
        "…",
      ));
    }
  };

  return {
    view: ({ attrs }) => {
      follow(attrs);
      /** @type {any[]} */
      const rows = [];
      draw(rows, { key: "" }, "", 0, { ...attrs, tabStop: visibleTabStop(attrs) });
      return m(".tree[role=tree]", {
        "aria-label": texts.keys.tree, onupdate: scrollToOpen,
        onkeydown: (/** @type {KeyboardEvent} */ event) => { moveFocus(event); },
      }, rows);
    },
  };
}

/** The root, the ancestors of `at`, and `at` itself. @param {{at: Bytes, sep: Bytes}} attrs */
const pathTo = ({ at, sep }) => [...new Set(["", ...above(at, sep), at])];

/**
 * The loaded subfolders, plus the one that leads to the open folder if it is beyond them.
 * @param {Branch} branch @param {Bytes} key @param {{at: Bytes, sep: Bytes}} attrs
 */
function childrenOf({ folders = [], more }, key, attrs) {
  if (!more || !attrs.at.startsWith(key)) return folders;
  const next = pathTo(attrs).find((folder) => folder.length > key.length);
  const missing = next?.endsWith(attrs.sep) && !folders.some((folder) => folder.key === next);
  return next && missing ? [...folders, { key: next, folder: true }] : folders;
}

/**
 * Right expands a folder. Left collapses it, or moves to its parent.
 * @param {KeyboardEvent} event @param {boolean} isOpen @param {() => void} toggle
 */
function steer(event, isOpen, toggle) {
  if (event.altKey || (event.key !== "ArrowRight" && event.key !== "ArrowLeft")) return;
  event.preventDefault();
  if (isOpen === (event.key === "ArrowLeft")) return toggle();
  let row = /** @type {HTMLElement} */ (event.currentTarget).parentElement;
  const level = Number(row?.ariaLevel);
  if (isOpen) row = /** @type {HTMLElement | null} */ (row?.nextElementSibling);
  else while (row && Number(row.ariaLevel) !== level - 1) row = /** @type {HTMLElement | null} */ (row.previousElementSibling);
  row?.querySelector("a")?.focus();
}
