// Looks for keys and values; hits come as they are found.
import m from "mithril";
import { own } from "../core/api.js";
import { fromText, glimpse, named, read, show, toText, unnamed } from "../core/bytes.js";
import { href, place } from "../core/router.js";
import { session } from "../core/session.js";
import { bind } from "../core/shortcuts.js";
import { size } from "../model/units.js";
import { List } from "../parts/list.js";
import { forbidden } from "../parts/nomatch.js";
import { askRemove } from "./acts.js";
import { texts } from "../texts.js";

/** @typedef {{key: string, mod: number, size: number, before: string, hit: string, after: string, inKey: boolean}} Hit */

const MOST = 2000;
const t = texts.search;

/** @param {any} told @returns {Hit} */
function hitOf(told) {
  const text = unnamed(told, "text") ?? "";
  const from = (told.at ?? 0) - (told.text_at ?? 0);
  const to = from + (told.len ?? 0);
  return {
    key: unnamed(told, "k") ?? "", mod: told.mod, size: told.size, inKey: told.in === "key",
    before: glimpse(text.slice(0, from)), hit: glimpse(text.slice(from, to)), after: glimpse(text.slice(to)),
  };
}

/** What the URL asks for, as the endpoint takes it; null: nothing. */
function asked() {
  const { in: prefix = "", k, v, any, how, exact, rev } = place.params;
  const [key, value] = any ? [any, any] : [k, v];
  if (!key && !value) return null;
  return {
    ...named("prefix", prefix), ...(key ? named("key", key) : {}), ...(value ? named("value", value) : {}),
    either: any ? true : undefined,
    how: how || "text", nocase: !exact, rev: Number(rev ?? 0), limit: 200, budget_ms: 500,
  };
}

export default function Search() {
  /** @type {Hit[]} */
  let hits = [];
  /** @type {{scanned: number, total: number, atLeast: boolean, rev: number, skipped: number, next: any, over: boolean, running: boolean, lacks: boolean, failure: unknown}} */
  let state;
  let [of, cursor] = ["", -1];
  const chosen = new Map();
  let control = new AbortController();
  /** @type {Record<string, any>} */
  let typed = {};

  const run = async () => {
    control.abort();
    control = new AbortController();
    const { signal } = control;
    // The URL may already be that of another page when the next piece is asked for.
    const request = asked();
    [state.running, state.failure] = [true, null];
    try {
      do {
        const told = await own("search", { ...request, rev: state.rev, ...state.next }, signal);
        if (!told) {
          state.lacks = true;
          break;
        }
        hits.push(...told.items.map(hitOf));
        state.scanned += told.scanned;
        state.skipped += told.skipped ?? 0;
        if (!state.total) [state.total, state.atLeast] = [told.total, told.at_least ?? false];
        state.rev = told.rev;
        const next = unnamed(told, "next");
        state.next = next === undefined ? null : named("after", next);
        state.over = !state.next;
        m.redraw();
      } while (state.next && hits.length < MOST);
    } catch (error) {
      if (!signal.aborted) state.failure = error;
    }
    if (control.signal === signal) state.running = false;
    m.redraw();
  };
  const begin = () => {
    const now = JSON.stringify(asked());
    if (now === of) return;
    [of, cursor, hits] = [now, -1, []];
    chosen.clear();
    control.abort();
    const { any, k, v, how, exact, in: prefix } = place.params;
    typed = {
      text: toText(any ?? k ?? v ?? "") ?? "", where: any || (!k && !v) ? "any" : k ? "k" : "v",
      how: how ?? "text", exact: !!exact, prefix: show(prefix ?? ""),
    };
    state = {
      scanned: 0, total: 0, atLeast: false, rev: Number(place.params.rev ?? 0), skipped: 0, next: null, over: false,
      running: false, lacks: false, failure: null,
    };
    if (asked()) run();
  };
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    of = "";
    const { text, where, how, exact, prefix } = typed;
    const url = href("search", {
      [where]: fromText(text), how: how === "text" ? "" : how, exact: exact ? 1 : "", in: read(prefix),
      rev: place.params.rev,
    });
    if (url === location.hash) begin();
    else location.hash = url;
  };
  const rowOf = (/** @type {number} */ i, /** @type {string} */ top) => {
    const hit = hits[i];
    // An ordinary space at the end would not be drawn.
    const before = hit.inKey ? hit.before : m("span.before.cut.start", m("bdi[dir=ltr]", hit.before.replace(/ $/, "\xa0")));
    const marked = [before, m("mark", hit.hit), hit.after];
    return m("a.item.hit[role=option][tabindex=-1]", {
      key: "=" + hit.key, id: "row-" + i, style: { top }, class: i === cursor ? "cursor" : "",
      "aria-selected": "false", href: toKey(hit), onclick: () => { cursor = i; },
    }, [
      m("input[type=checkbox][tabindex=-1]", { checked: chosen.has(hit.key), "aria-label": show(hit.key), onclick: (/** @type {Event} */ event) => {
        event.stopPropagation();
        if (!chosen.delete(hit.key)) chosen.set(hit.key, hit);
      } }),
      m("span.name.cut", hit.inKey ? m("span.cut", marked) : m("span.cut", show(hit.key))),
      m("span.preview.cut", hit.inKey ? "" : marked), m("span.right.dim", size(hit.size)),
    ]);
  };
  const toKey = (/** @type {Hit} */ hit) => href(
    "keys", { in: hit.key.slice(0, hit.key.lastIndexOf("/") + 1), key: hit.key, rev: place.params.rev },
  );
  const field = (/** @type {string} */ name) => ({ value: typed[name], oninput: (/** @type {any} */ event) => { typed[name] = event.target.value; } });

  const unbind = bind({ r: () => {
    of = "";
    m.redraw();
  } });
  return {
    onremove: () => {
      control.abort();
      unbind();
    },
    view: () => {
      begin();
      return m(".column", [
        m("form.bar.ask", { onsubmit: submit }, [
          m("input.gap.mono", {
            type: "search", "aria-label": t.text, placeholder: t.text, spellcheck: false, ...field("text"),
            oncreate: ({ dom }) => dom.focus(),
          }),
          m(
            "select", { "aria-label": t.where, ...field("where"), onchange: field("where").oninput },
            Object.entries(t.wheres).map(
              ([value, text]) => m("option", { value, selected: value === typed.where }, text),
            ),
          ),
          m("select", { "aria-label": t.how, onchange: field("how").oninput }, Object.entries(t.hows).map(
            ([value, text]) => m("option", { value, selected: value === typed.how }, text),
          )),
          m("label.row", [
            m(
              "input[type=checkbox]",
              { checked: typed.exact, onchange: () => { typed.exact = !typed.exact; } },
            ),
            t.exact,
          ]),
          m(
            "input.mono",
            { "aria-label": t.below, placeholder: t.below, spellcheck: false, size: 20, ...field("prefix") },
          ),
          m("button.main", t.go),
        ]),
        state.lacks && m(".empty", m("p", texts.lacks)),
        state.failure && m(".empty", m("p.bad[role=alert]", texts.explain(state.failure))),
        !asked() ? m(".empty", m("p.dim", t.welcome)) : hits.length ? m(List, {
          class: chosen.size ? "hits choosing" : "hits", label: t.hits, count: hits.length, cursor, row: rowOf,
          onmove: (/** @type {number} */ i) => { cursor = i; },
          onopen: (/** @type {number} */ i) => { location.hash = toKey(hits[i]); },
        }) : m(".empty.gap", state.over && m("p", forbidden(place.params.in) ?? t.none)),
        asked() && m(".foot", { class: chosen.size ? "chosen" : "", role: "status" }, [
          state.running && m("progress", { max: state.total || 1, value: state.scanned }),
          m("span", t.found(hits.length, state.scanned, state.total, state.atLeast)),
          state.skipped > 0 && m("span.warn", t.skipped(state.skipped)), m(".gap"),
          chosen.size > 0 && [
            texts.keys.chosen(chosen.size),
            m(
              "button", { disabled: session.readOnly, onclick: () => askRemove([...chosen.values()]) },
              texts.keys.delete + "…",
            ),
          ],
          state.running ? m(
            "button", { onclick: () => control.abort() }, t.stop,
          ) : !state.over && !state.lacks && m("button", { onclick: run }, t.on),
        ]),
      ]);
    },
  };
}

