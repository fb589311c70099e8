// What is below a prefix as a table: a row for each folder or key there; a column for
// each key in the folders, and for each member of values that are JSON objects.
import { fromText, show, toText } from "../core/bytes.js";
import { PREVIEW_MAX } from "../core/live.js";
import { page } from "./folder.js";
import { members, plain } from "./json.js";
import { folderOf } from "./listing.js";
import { objectSummary, previewText } from "./preview.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/** @typedef {import("./listing.js").Item} Item */
/** @typedef {{text: string, cut: boolean, members: Map<string, string> | null, lease?: string}} Cell */
/** @typedef {{key: Bytes, folder: boolean, cells: Map<Bytes, Cell>, more: boolean, fresh?: boolean}} Row */

const PAGE = 1000; // keys
const FIRST = 200; // rows
const IN_ROW = 100; // keys of a folder that are looked at
const READ_ONE_BY_ONE = 20; // changed keys
export const MOST = 2000; // rows

/** @param {Item} item @returns {Cell} */
function cellOf({ preview = "", size = 0, lease }) {
  const summary = objectSummary(preview);
  if (summary) return { cut: false, lease, text: previewText(preview), members: summary };
  const cut = size > preview.length;
  const text = toText(preview);
  return {
    cut, lease,
    text: text === null ? [...preview.slice(0, 16)].map((c) => c.charCodeAt(0).toString(16).padStart(2, "0")).join(" ") : plain(text),
    members: text === null ? null : members(text, cut),
  };
}

export class Table {
  /** @type {Map<Bytes, Row>} */ rows = new Map();
  /** @type {Bytes | undefined} behind which there is more */ next;
  /** @type {unknown} */ failure;
  rev = 0;
  loaded = false;
  #loading = false;
  #timer = 0;
  #anew = false;
  /** @type {Set<Bytes>} */ #changed = new Set();
  #control = new AbortController();

  /**
   * @param {{prefix: Bytes, sep: Bytes, rev: number}} wanted
   * @param {() => void} onchange
   */
  constructor(wanted, onchange) {
    this.wanted = wanted;
    this.onchange = onchange;
  }

  close() {
    this.#control.abort();
    clearTimeout(this.#timer);
  }

  get full() { return this.rows.size >= MOST; }

  /** Reads on until there are so many rows, if there are. */
  async more(rows = this.rows.size + FIRST) {
    if (this.#loading || this.failure) return;
    this.#loading = true;
    try {
      while (!this.full && this.rows.size < rows && (!this.loaded || this.next !== undefined)) await this.#page();
    } catch (error) {
      if (!this.#control.signal.aborted) this.failure = error;
    }
    this.#loading = false;
    this.onchange();
  }

  async #page() {
    const { prefix, sep, rev } = this.wanted;
    const read = await page({
      prefix, sep: "", after: this.next, limit: PAGE, rev: rev || this.rev,
    }, PREVIEW_MAX, this.#control.signal);
    for (const item of read.items) this.#put(item);
    this.next = read.next;
    if (!this.loaded) this.rev = read.rev;
    this.loaded = true;
    // A folder with more keys than a page is passed over: no row needs them all.
    const folder = folderOf(read.next ?? "", { prefix, sep });
    if (folder && read.items[0].key.startsWith(folder)) this.next = folder + "\xff\xff\xff\xff";
    this.onchange();
  }

  /** The row that a key is in. @param {Bytes} key */
  #rowOf(key) {
    const folder = folderOf(key, this.wanted);
    return { name: folder ?? key, rest: folder ? key.slice(folder.length) : "", folder: folder !== undefined };
  }

  /** @param {Item} item @param {boolean} [fresh] */
  #put(item, fresh = false) {
    const { name, rest, folder } = this.#rowOf(item.key);
    const row = this.rows.get(name) ?? { key: name, folder, cells: new Map(), more: false };
    this.rows.set(name, row);
    if (row.cells.size >= IN_ROW && !row.cells.has(rest)) row.more = true;
    else row.cells.set(rest, cellOf(item));
    row.fresh = fresh;
    if (fresh) setTimeout(() => { row.fresh = false; }, 2000);
  }

  /** @param {Bytes} key */
  #drop(key) {
    const { name, rest } = this.#rowOf(key);
    const row = this.rows.get(name);
    row?.cells.delete(rest);
    if (row && !row.cells.size) this.rows.delete(name);
  }

  /**
   * Takes in what a watch told; values are read a little later, many at a time.
   * @param {import("../core/live.js").Event} event
   */
  take({ type, key }) {
    if (type === "alive") return;
    if (type === "sum" || type === "compacted") this.#anew = true;
    else if (this.next === undefined || key <= this.next) this.#changed.add(key);
    this.#timer ||= setTimeout(() => this.#catchUp(), 500);
  }

  async #catchUp() {
    const keys = [...this.#changed];
    const anew = this.#anew || keys.length > READ_ONE_BY_ONE;
    this.#changed.clear();
    this.#anew = false;
    try {
      if (anew) await this.#reread();
      else {
        const { signal } = this.#control;
        const reads = await Promise.all(
          keys.map((key) => page({ prefix: key, sep: "", limit: 1 }, PREVIEW_MAX, signal)),
        );
        for (const [i, key] of keys.entries()) {
          const [item] = reads[i].items;
          if (item?.key === key) this.#put(item, true);
          else this.#drop(key);
        }
      }
    } catch { /* the next change tries again */ }
    this.#timer = 0;
    if (this.#changed.size || this.#anew) this.#timer = setTimeout(() => this.#catchUp(), 2000);
    this.onchange();
  }

  async #reread() {
    const now = new Table(this.wanted, () => {});
    now.#control = this.#control;
    await now.more(this.rows.size);
    if (now.failure) throw now.failure;
    [this.rows, this.next, this.rev] = [now.rows, now.next, now.rev];
  }

  /**
   * The columns that there are, in the order of their first rows: keys as they are called
   * in their folder, members behind a dot. Those that the user would choose first are `main`.
   */
  columns() {
    /** @type {Map<Bytes, boolean>} */
    const found = new Map();
    for (const { cells } of this.rows.values()) {
      for (const [rest, { members: its }] of cells) {
        found.set(rest, !its?.size && found.get(rest) !== false);
        for (const name of its?.keys() ?? []) found.set(column(rest, name), true);
      }
    }
    return [...found].map(([name, main]) => ({ name, main }));
  }
}

/** @param {Bytes} rest @param {string} member @returns {Bytes} */
const column = (rest, member) => `${rest}.${fromText(member)}`;

/**
 * A column as it is called on the page: members of the rows' own values without a dot.
 * @param {Bytes} name
 */
export const columnName = (name) => show(name.replace(/^\./, ""));

/**
 * What stands in a column; undefined for nothing, null where only more of the value than
 * was read would tell. `cell` is the key that it comes from.
 * @param {Row} row
 * @param {Bytes} name
 * @returns {{text?: string | null, cell?: Cell}}
 */
export function cellIn({ cells }, name) {
  const own = cells.get(name);
  if (own) return { text: own.text, cell: own };
  for (let at = name.indexOf("."); at >= 0; at = name.indexOf(".", at + 1)) {
    const cell = cells.get(name.slice(0, at));
    const text = cell?.members?.get(toText(name.slice(at + 1)) ?? "");
    if (text !== undefined) return { text, cell };
    if (cell?.members && cell.cut) return { text: null, cell };
  }
  return {};
}
