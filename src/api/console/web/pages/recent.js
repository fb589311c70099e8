// Lists the newest changes below a prefix: every delete, and the latest put of each key.
// It can hide heartbeats, and it adds the changes of limits and revocations.
import m from "mithril";
import { own } from "../core/api.js";
import { named, show, unnamed } from "../core/bytes.js";
import { href } from "../core/router.js";
import { bind } from "../core/shortcuts.js";
import { Authors } from "../model/authors.js";
import { withoutHeartbeats } from "../model/heartbeats.js";
import { findRuleChanges } from "../model/rules.js";
import { clock, number } from "../model/units.js";
import { authorCells, authorNotes, deletion, originCells, timeCell } from "../parts/author.js";
import { forbidden } from "../parts/nomatch.js";
import { moveFocus } from "../parts/roving.js";
import { texts } from "../texts.js";
import { changeTexts, historyTexts } from "../texts_changes.js";

/** @typedef {import("../model/authors.js").LoggedChange & {time?: number}} Row */
/** @typedef {import("../model/rules.js").RuleChange} RuleChange */

const ROWS = 500;
// Thousands of heartbeats can separate any two rows, which then need a search each. This fills a screen.
const SEARCHES = 30;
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

/** @param {RuleChange} change */
function ruleRow(change) {
  const action = change.uncertain ? t.uncertain(change.action) : change.action;
  return m("a.recent[tabindex=-1]", { href: change.prefix === undefined ? href("access") : href("cluster", { limits: 1 }) }, [
    m("span.none.right.dim", "–"), m("span.time.dim", { title: new Date(change.time).toISOString() }, clock(change.time)),
    originCells(change), m("b", { class: "warn cut", title: action }, action),
    m("span.cut.mono", { title: change.subject }, m("bdi[dir=ltr]", change.subject)),
  ]);
}

/** @param {{attrs: {prefix: string, deletesOnly: boolean, hidesHeartbeats: boolean}}} vnode */
export function Recent({ attrs: { prefix, deletesOnly, hidesHeartbeats } }) {
  /** @type {{rows: Row[], compacted: number, more: boolean} | undefined} */
  let found;
  /** @type {unknown} */
  let failure;
  /** @type {RuleChange[]} */
  let rules = [];
  /** @type {unknown} */
  let rulesFailure;
  let authors = new Authors({ prefix }, m.redraw);
  let control = new AbortController();

  const stop = () => {
    control.abort();
    authors.close();
  };
  const loadRules = async (/** @type {AbortSignal} */ signal) => {
    try {
      [rules, rulesFailure] = [await findRuleChanges(prefix, signal), undefined];
    } catch (error) {
      if (!signal.aborted) rulesFailure = error;
    }
    m.redraw();
  };
  const load = async () => {
    stop();
    const { signal } = control = new AbortController();
    try {
      const query = { ...named("prefix", prefix), deletes_only: deletesOnly, hide_heartbeats: hidesHeartbeats, limit: ROWS };
      const response = await own("recent", query, signal);
      if (!response) throw new Error(texts.lacks);
      const { items, compacted, more = false } = response;
      /** @type {Row[]} */
      const rows = items.map((/** @type {any} */ one) => ({ ...one, key: unnamed(one, "k") }));
      [found, failure, authors] = [{ rows, compacted, more }, undefined, new Authors({ prefix }, m.redraw, SEARCHES)];
      authors.find(rows.map((row) => row.mod), compacted);
      if (!deletesOnly) loadRules(signal);
    } catch (error) {
      if (!signal.aborted) failure = error;
    }
    m.redraw();
  };
  /** The store's changes, and the deletes and rule changes that only the audit logs have. */
  const allRows = () => {
    if (!found) return [];
    const { rows, compacted, more } = found;
    const stored = new Set(rows.filter((row) => row.deleted).map((row) => row.mod));
    const oldest = more ? rows.at(-1)?.mod ?? 0 : 0;
    const deletes = authors.changesUntil(compacted).filter((one) => one.deleted);
    const logged = (hidesHeartbeats ? withoutHeartbeats(deletes, authors.records) : deletes)
      .filter((one) => one.mod >= oldest && !stored.has(one.mod));
    // The sort is stable, so a rule change stays above the revision that it followed.
    return [...rules.filter((one) => one.mod >= oldest), ...rows, ...logged].sort((a, b) => b.mod - a.mod);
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
          shown.map((row) => ("action" in row ? ruleRow(row) : recentRow(authors, row))),
        ] : m(".empty.dim", m("p", forbidden(prefix) ?? (hidesHeartbeats ? t.noneButHeartbeats : t.none)))),
        authorNotes(authors),
        m(".foot.notes[role=status]", [
          m("span", t.recentSum(shown.length, found.more || rows.length > ROWS, deletesOnly)),
          hidesHeartbeats && m("span", { title: t.heartbeatsAbout }, t.heartbeatsHidden),
          Boolean(rulesFailure) && m("span.warn", t.rulesFailed(texts.explain(rulesFailure))),
          found.compacted > 0 && m("span", historyTexts.compacted(found.compacted)),
          m(".gap"), m("button", { onclick: load }, t.refresh),
        ]),
      ]);
    },
  };
}
