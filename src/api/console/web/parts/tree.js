// The folders, opened one below the other.
import m from "mithril";
import { here } from "../core/router.js";
import { icon } from "./icon.js";
import { above, nameIn } from "../model/listing.js";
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

  const load = async (/** @type {Bytes} */ key, /** @type {any} */ attrs) => {
    const branch = branches.get(key) ?? { open: true };
    branches.set(key, branch);
    const read = await page({ prefix: key, sep: attrs.sep, limit: MOST, rev: attrs.rev }).catch(() => null);
    if (!read) return;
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
    if (now !== of || at !== attrs.at) new Set(
      ["", ...above(attrs.at, attrs.sep), attrs.at],
    ).forEach((key) => show(key, attrs));
    [of, at, changed] = [now, attrs.at, attrs.changed];
  };
  // One flat list of rows, each with a key.
  const draw = (/** @type {any[]} */ rows, /** @type {any} */ item, /** @type {Bytes} */ parent, /** @type {number} */ depth, /** @type {any} */ attrs) => {
    const branch = branches.get(item.key);
    const isOpen = branch?.open ?? false;
    const toggle = () => (isOpen && branch ? (branch.open = false) : show(item.key, attrs));
    const leaf = branch?.folders?.length === 0;
    rows.push(m(".node[role=treeitem]", {
      key: "/" + item.key, "aria-level": depth + 1, "aria-selected": String(item.key === attrs.at),
      "aria-expanded": leaf ? false : String(isOpen),
      style: { paddingLeft: `${4 + depth * 14}px` },
    }, [
      m(
        "button.twist[tabindex=-1]",
        { class: isOpen ? "open" : "", onclick: toggle, "aria-label": texts.more, disabled: leaf },
        leaf ? null : icon("twist", 12),
      ),
      m("a.cut", {
        href: here({ in: item.key, key: "", starts: "", after: "" }),
        onkeydown: (/** @type {KeyboardEvent} */ e) => steer(e, isOpen, toggle),
      },
        item.key ? nameIn(item.key, parent) : texts.keys.root),
      m("span.count.dim", texts.keys.short(item.keys, item.atLeast)),
    ]));
    if (!isOpen || !branch) return;
    for (const child of branch.folders ?? []) draw(rows, child, item.key, depth + 1, attrs);
    if (branch.more) {
      rows.push(m(
        "a.node.dim",
        {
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
      draw(rows, { key: "" }, "", 0, attrs);
      return m(".tree[role=tree]", { "aria-label": texts.keys.tree }, rows);
    },
  };
}

/** @param {KeyboardEvent} event @param {boolean} isOpen @param {() => void} toggle */
function steer(event, isOpen, toggle) {
  const links = /** @type {HTMLElement[]} */ ([...document.querySelectorAll(".tree a")]);
  const at = links.indexOf(/** @type {HTMLElement} */ (event.currentTarget));
  const step = { ArrowDown: 1, j: 1, ArrowUp: -1, k: -1 }[event.key];
  if (step) links[at + step]?.focus();
  else if ((event.key === "ArrowRight" && !isOpen) || (event.key === "ArrowLeft" && isOpen)) toggle();
  else return;
  event.preventDefault();
  event.stopPropagation();
}
