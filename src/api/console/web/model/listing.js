// One page of a folder: keys and folders, in the order of their bytes.
import { prefixEnd, show, unnamed } from "../core/bytes.js";
import { texts } from "../texts.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/**
 * @typedef {{key: Bytes, folder: boolean, size?: number, mod?: number, created?: number, version?: number,
 *   lease?: string, preview?: Bytes, keys?: number, atLeast?: boolean}} Item
 * @typedef {{rev: number, keys: number, atLeast: boolean, items: Item[], next?: Bytes}} Page
 * @typedef {{prefix: Bytes, sep: Bytes, after?: Bytes, limit: number, rev?: number}} Wanted
 * @typedef {(options: import("../core/api.js").RangeOptions) => Promise<import("../core/api.js").RangeAnswer>} Range
 */

const BATCH = 500; // keys a request reads
const REQUESTS = 20; // a page asks for at most

/**
 * Where a page begins, and where the prefix ends.
 * @param {Wanted} wanted
 */
function bounds({ prefix, sep, after }) {
  const end = prefix ? prefixEnd(prefix) : "\0";
  if (!after) return { start: prefix || "\0", end };
  const isFolder = sep && after.length > prefix.length && after.endsWith(sep);
  return { start: isFolder ? prefixEnd(after) : after + "\0", end };
}

/**
 * The folder just below the prefix that a key is in, if any.
 * @param {Bytes} key
 * @param {{prefix: Bytes, sep: Bytes}} wanted
 */
export function folderOf(key, { prefix, sep }) {
  const at = sep ? key.indexOf(sep, prefix.length) : -1;
  return at < 0 ? undefined : key.slice(0, at + sep.length);
}

/**
 * A page by etcd's API alone: reads keys, and seeks behind each folder that a
 * batch didn't end. Sizes aren't known, and folders not yet counted.
 * @param {Range} range @param {Wanted} wanted @returns {Promise<Page>}
 */
export async function readPage(range, wanted) {
  let { start, end } = bounds(wanted);
  /** @type {Item[]} */
  const items = [];
  let rev = wanted.rev ?? 0;
  let more = true;
  for (let i = 0; more && i < REQUESTS && items.length < wanted.limit; i++) {
    const answer = await range({ key: start, end, limit: BATCH, rev, keysOnly: true });
    rev ||= answer.rev;
    more = answer.more;
    for (const kv of answer.kvs) {
      const folder = folderOf(kv.key, wanted);
      if (folder === undefined) {
        items.push(
          {
            key: kv.key, folder: false, mod: kv.mod, created: kv.created, version: kv.version,
            lease: kv.lease,
          },
        );
      } else if (items.at(-1)?.key !== folder) {
        items.push({ key: folder, folder: true });
      }
    }
    const last = items.at(-1);
    if (last) start = last.folder ? prefixEnd(last.key) : last.key + "\0";
    if (last?.folder && start >= end && end !== "\0") more = false;
  }
  const cut = items.length > wanted.limit;
  const shown = cut ? items.slice(0, wanted.limit) : items;
  return { rev, keys: 0, atLeast: true, items: shown, next: (cut || more) ? shown.at(-1)?.key : undefined };
}

/**
 * A page as the endpoint `tree` tells it.
 * @param {any} told
 * @returns {Page}
 */
export const toldPage = (told) => ({
  rev: told.rev,
  keys: told.keys ?? 0,
  atLeast: told.at_least ?? false,
  next: unnamed(told, "next"),
  items: (told.items ?? []).map((/** @type {any} */ item) => ({
    key: unnamed(item, "k") ?? "",
    folder: item.folder ?? false,
    size: item.size, mod: item.mod, created: item.created, version: item.version, lease: item.lease,
    preview: unnamed(item, "v"), keys: item.keys, atLeast: item.at_least,
  })),
});

export const MAX_CHAIN = 16; // single folders that are opened in a row

/**
 * The page's only item if that is a folder; otherwise undefined.
 * @param {{items: Item[], next?: Bytes}} page
 */
export const onlyFolder = ({ items, next }) => (
  items.length === 1 && items[0].folder && next === undefined ? items[0].key : undefined
);

/**
 * A key's last part, as it is shown in its folder.
 * @param {Bytes} key
 * @param {Bytes} prefix
 */
export const nameIn = (key, prefix) => show(key.slice(prefix.length)) || texts.keys.own;

/**
 * The folders above a key or folder, outermost first.
 * @param {Bytes} key
 * @param {Bytes} sep
 */
export function above(key, sep) {
  const found = [];
  if (!sep) return found;
  for (let at = key.indexOf(sep); at >= 0 && at + sep.length < key.length + 1; at = key.indexOf(sep, at + sep.length)) {
    const folder = key.slice(0, at + sep.length);
    if (folder !== key) found.push(folder);
  }
  return found;
}
