// A folder as the list shows it: the pages read so far, and what has changed since.
import { Failure, own, range } from "../core/api.js";
import { named, unnamed } from "../core/bytes.js";
import { PREVIEW_MAX } from "../core/live.js";
import { folderOf, readPage, toldPage } from "./listing.js";
import { MAGIC } from "./preview.js";
import { count } from "./counts.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/** @typedef {import("./listing.js").Item & {fresh?: boolean, gone?: boolean}} Row */

const PAGE = 200;
const PREVIEW = 120; // bytes of each value
const REREAD_AFTER = 2000;
export const MOST = 2000; // rows the page holds

/**
 * A page of a folder, from the endpoint or by etcd's API.
 * @param {import("./listing.js").Wanted} wanted
 * @param {number} [values]
 * @param {AbortSignal} [signal]
 */
export async function page(wanted, values = 0, signal) {
  const { prefix, sep, after, limit, rev } = wanted;
  const told = await own(
    "tree",
    {
      ...named("prefix", prefix), ...named("sep", sep), ...(after ? named("after", after) : {}), limit, rev,
      values,
    },
    signal,
  );
  if (told) return toldPage(told);
  return readPage((options) => range(options, signal), wanted);
}

/**
 * Where the last page before an item begins, as `after` of a page; "" for the first page, and
 * undefined where the server can't tell.
 * @param {import("./listing.js").Wanted} wanted
 * @param {Bytes} [before] else before the end
 */
export async function lastPage({ prefix, sep, rev }, before) {
  const told = await own("tree", {
    ...named("prefix", prefix), ...named("sep", sep), ...(before ? named("before", before) : {}), rev,
    last: true, limit: PAGE,
  });
  return told && (unnamed(told, "after") ?? "");
}

export class Folder {
  /** @type {Row[]} */ items = [];
  /** @type {Bytes | undefined} */ next;
  /** @type {unknown} */ failure;
  loading = false;
  loaded = false;
  keys = 0;
  atLeast = false;
  rev = 0;
  cursor = -1;
  late = 0; // the timer of reading anew
  /** @type {Map<Bytes, Row>} */ chosen = new Map();

  /**
   * @param {{prefix: Bytes, sep: Bytes, rev: number, after?: Bytes}} wanted
   * @param {(rev?: number) => void} onchange with the revision where what was missed has been read
   */
  constructor(wanted, onchange) {
    this.wanted = wanted;
    this.onchange = onchange;
    this.control = new AbortController();
  }

  close() {
    this.control.abort();
    clearTimeout(this.late);
  }

  get full() { return this.items.length >= MOST; }

  #previewBytes = PREVIEW;

  /** Kubernetes objects need a longer preview, for their labels. @param {import("./listing.js").Wanted} wanted */
  async #page(wanted) {
    const read = await page(wanted, this.#previewBytes, this.control.signal);
    if (this.#previewBytes === PREVIEW_MAX || !read.items.some((item) => item.preview?.startsWith(MAGIC))) return read;
    this.#previewBytes = PREVIEW_MAX;
    return this.#page(wanted);
  }

  /** Reads the next page, unless one is being read or there is none. */
  async more() {
    if (this.loading || this.full || (this.loaded && !this.next) || this.failure) return;
    this.loading = true;
    try {
      const { signal } = this.control;
      const read = await this.#page({ ...this.wanted, after: this.next ?? this.wanted.after, limit: PAGE });
      this.items.push(...read.items);
      this.next = read.next;
      if (!this.loaded) [this.rev, this.keys, this.atLeast] = [read.rev, read.keys, read.atLeast];
      this.loaded = true;
      this.loading = false;
      this.onchange();
      await count(read.items, this.wanted.rev, signal);
    } catch (error) {
      if (this.control.signal.aborted) return;
      this.failure = error;
    }
    this.loading = false;
    this.onchange();
  }

  /** Reads on to an item, to the end, or as far as the page holds. @param {Bytes} [key] */
  async rest(key) {
    const isThere = () => this.loaded && (this.next === undefined || (key !== undefined && this.next >= key));
    while (!isThere() && !this.full && !this.failure && !this.control.signal.aborted) {
      if (this.loading) await new Promise((resolve) => setTimeout(resolve, 20));
      else await this.more();
    }
  }

  /** All keys that the list has, or can have. */
  async chooseAll() {
    await this.rest();
    for (const row of this.items) if (!row.folder && !row.gone) this.chosen.set(row.key, row);
    this.onchange();
  }

  /**
   * Where a key stands or belongs.
   * @param {Bytes} key
   */
  place(key) {
    let [low, high] = [0, this.items.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.items[middle].key < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /**
   * Takes in what a watch told.
   * @param {import("../core/live.js").Event} event
   */
  take(event) {
    // What came summed up, or was missed, doesn't name every key.
    if (event.type === "sum" || event.type === "compacted") {
      this.late ||= setTimeout(() => this.reread(), REREAD_AFTER);
    } else if (event.type === "put" || event.type === "delete") {
      const { mod, created, version, size, lease, preview } = event;
      this.change(event.key, event.type === "delete", { mod, created, version, size, lease, preview });
    }
  }

  /** Reads anew what is shown, in its place. */
  async reread() {
    const { signal } = this.control;
    const limit = Math.min(MOST, Math.max(PAGE, this.items.length));
    try {
      const read = await this.#page({ ...this.wanted, limit });
      await count(read.items, this.wanted.rev, signal);
      const at = this.items[this.cursor]?.key;
      const seen = this.rev;
      Object.assign(this, { next: read.next, rev: read.rev, keys: read.keys, atLeast: read.atLeast });
      this.items = read.items.map((item) => ({ ...item, fresh: (item.mod ?? 0) > seen }));
      this.cursor = at === undefined ? -1 : Math.min(this.place(at), this.items.length - 1);
      this.onchange(read.rev);
    } catch { /* the next change tries again */ }
    this.late = 0;
  }

  /** @param {Bytes} key @param {boolean} deleted @param {Partial<Row>} now */
  change(key, deleted, now) {
    if (!this.loaded || !key.startsWith(this.wanted.prefix)) return;
    this.rev = Math.max(this.rev, now.mod ?? 0);
    const more = deleted ? -1 : now.version === 1 ? 1 : 0;
    this.keys += more;
    const folder = folderOf(key, this.wanted);
    const name = folder ?? key;
    if (this.next !== undefined && name > this.next) return;
    const at = this.place(name);
    const row = this.items[at]?.key === name ? this.items[at] : undefined;
    if (row && folder) {
      if (row.keys !== undefined) row.keys += more;
    } else if (row) {
      Object.assign(row, deleted ? { gone: true } : { ...now, gone: false, fresh: true });
      setTimeout(() => { row.fresh = false; }, 2000);
    } else if (!deleted && !this.full) {
      this.items.splice(
        at, 0,
        folder ? {
          key: folder, folder: true, keys: 1, fresh: true,
        } : { key, folder: false, ...now, fresh: true },
      );
      if (at <= this.cursor) this.cursor++;
    }
  }
}
