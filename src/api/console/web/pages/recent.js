// Lists the newest changes below a prefix: every delete, and the latest put of each key.
import m from "mithril";
import { own } from "../core/api.js";
import { named, show, unnamed } from "../core/bytes.js";
import { href } from "../core/router.js";
import { bind } from "../core/shortcuts.js";
import { Authors } from "../model/authors.js";
import { number } from "../model/units.js";
import { authorCells, authorNotes, deletion, timeCell } from "../parts/author.js";
import { forbidden } from "../parts/nomatch.js";
import { moveFocus } from "../parts/roving.js";
import { texts } from "../texts.js";
import { changeTexts, historyTexts } from "../texts_changes.js";

/** @typedef {import("../model/authors.js").LoggedChange & {time?: number}} Row */

const ROWS = 500;
const t = changeTexts;

/** @param {Authors} authors @param {Row} row */
function recentRow(authors, row) {
  const { key, end, mod, deleted } = row;
  const name = end === undefined ? show(key) : t.range(show(key), show(end));
  return m("a.recent[tabindex=-1]", { href: end === undefined ? href("history", { key, at: mod }) : undefined }, [
    m("span.right", number(mod)), timeCell(authors, row), authorCells(authors, row),
    m("b", { class: deleted ? "bad" : "ok" }, deleted ? deletion(authors, row) : t.events.put),
    m("span.cut.start.mono", { title: name }, m("bdi[dir=ltr]", name)),
  ]);
}

/** @param {{attrs: {prefix: string, deletesOnly: boolean}}} vnode */
export function Recent({ attrs: { prefix, deletesOnly } }) {
  /** @type {{rows: Row[], compacted: number, more: boolean} | undefined} */
  let found;
  /** @type {unknown} */
  let failure;
  let authors = new Authors({ prefix }, m.redraw);
  let control = new AbortController();

  const stop = () => {
    control.abort();
    authors.close();
  };
  const load = async () => {
    stop();
    const { signal } = control = new AbortController();
    try {
      const response = await own("recent", { ...named("prefix", prefix), deletes_only: deletesOnly, limit: ROWS }, signal);
      if (!response) throw new Error(texts.lacks);
      const { items, compacted, more = false } = response;
      /** @type {Row[]} */
      const rows = items.map((/** @type {any} */ one) => ({ ...one, key: unnamed(one, "k") }));
      [found, failure, authors] = [{ rows, compacted, more }, undefined, new Authors({ prefix }, m.redraw)];
      authors.find(rows.map((row) => row.mod), compacted);
    } catch (error) {
      if (!signal.aborted) failure = error;
    }
    m.redraw();
  };
  /** The store's changes, and the deletes that only the audit logs still have. */
  const allRows = () => {
    if (!found) return [];
    const { rows, compacted, more } = found;
    const stored = new Set(rows.filter((row) => row.deleted).map((row) => row.mod));
    const oldest = more ? rows.at(-1)?.mod ?? 0 : 0;
    const logged = authors.changesUntil(compacted).filter((one) => one.deleted && one.mod >= oldest && !stored.has(one.mod));
    return [...rows, ...logged].sort((a, b) => b.mod - a.mod);
  };

  const unbind = bind({ r: load });
  load();
  return {
    onremove: () => {
      stop();
      unbind();
    },
    view: () => {
      if (failure) return m(".empty", m("p.bad[role=alert]", texts.explain(failure)));
      if (!found) return m(".empty.dim", texts.loading);
      const rows = allRows();
      const shown = rows.slice(0, ROWS);
      return m(".column.gap", [
        m(".gap.scroll.lines[tabindex=0][role=group]", {
          "aria-label": t.recent, onkeydown: (/** @type {KeyboardEvent} */ event) => { moveFocus(event); },
        }, shown.length ? [
          m(".recent.headings", t.headings.map((text, i) => m("span", { class: i ? "" : "right" }, text))),
          shown.map((row) => recentRow(authors, row)),
        ] : m(".empty.dim", m("p", forbidden(prefix) ?? t.none))),
        authorNotes(authors),
        m(".foot.notes[role=status]", [
          m("span", t.recentSum(shown.length, found.more || rows.length > ROWS, deletesOnly)),
          found.compacted > 0 && m("span", historyTexts.compacted(found.compacted)),
          m(".gap"), m("button", { onclick: load }, t.refresh),
        ]),
      ]);
    },
  };
}
