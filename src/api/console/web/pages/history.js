// All versions of a key since the last compaction: what each changed, and the way back.
import m from "mithril";
import { own } from "../core/api.js";
import { named, show, unnamed } from "../core/bytes.js";
import { amend, here, href, place } from "../core/router.js";
import { mayWrite } from "../core/session.js";
import { bind } from "../core/shortcuts.js";
import { Authors } from "../model/authors.js";
import { save } from "../model/change.js";
import { number, size } from "../model/units.js";
import { formOf } from "../model/value.js";
import { get, write } from "../model/write.js";
import { authorCells, authorNotes, deletion, timeCell } from "../parts/author.js";
import { Shown } from "../parts/code.js";
import { Diff } from "../parts/diff.js";
import { comparable } from "../parts/forms.js";
import { icon } from "../parts/icon.js";
import { complain, tell } from "../parts/notice.js";
import { texts } from "../texts.js";
import { historyTexts } from "../texts_changes.js";

/** @typedef {{mod: number, deleted: boolean, time?: number, size?: number, version?: number, value?: string, asked?: boolean, failure?: unknown, compacted?: boolean, end?: string}} Version */

const t = historyTexts;
const SOUGHT = 1000; // versions that are loaded to reach the one in the URL

/** attrs: versions, at (index), older (index of the one it is compared with, or undefined: shown as it is) */
const Compared = {
  view: ({ attrs: { now, before } }) => {
    if (now.compacted) return m(".empty", m("p.dim", now.end === undefined ? t.onlyLogged : t.inRange(show(now.key), show(now.end))));
    const failure = now.failure ?? before?.failure;
    if (failure) return m(".empty", m("p.bad[role=alert]", texts.explain(failure)));
    if (now.value === undefined && !now.deleted) return m(".empty.dim", texts.loading);
    if (!before) return now.deleted ? m(".empty", t.deletedHere) : m(
      Shown, { value: now.value, form: formOf(now.value), key_: place.params.key },
    );
    if (before.value === undefined && !before.deleted) return m(".empty.dim", texts.loading);
    const [older, newer] = comparable([before.value ?? "", now.value ?? ""], place.params.key);
    return m(Diff, { before: older, after: newer });
  },
};

export default function History() {
  /** @type {Version[]} */
  let versions = [];
  let [of, next, loading, lacks, compacted] = [
    "", /** @type {number | undefined} */ (undefined), false, false, 0,
  ];
  /** @type {unknown} */
  let failure;
  let plain = false;
  const control = new AbortController();
  let authors = new Authors({}, m.redraw);

  /**
   * Values that are too long for the list come one by one.
   * @param {Version | undefined} one
   */
  const fill = async (one) => {
    if (!one || one.deleted || one.compacted || one.value !== undefined || one.asked) return;
    one.asked = true;
    try {
      // What a compaction has left of the time before it is there at its revision.
      const kv = await get(place.params.key, Math.max(one.mod, compacted), control.signal);
      if (kv?.mod !== one.mod) throw new Error(t.gone);
      one.value = kv.value;
    } catch (error) {
      one.failure = error;
    }
    m.redraw();
  };
  const more = async () => {
    const key = place.params.key ?? "";
    loading = true;
    try {
      const told = await own("history", { ...named("key", key), before: next, limit: 50 }, control.signal);
      lacks = !told;
      if (told) {
        versions.push(...told.items.map(
          (/** @type {any} */ one) => ({ ...one, deleted: one.deleted ?? false, value: unnamed(one, "v") }),
        ));
        [next, compacted] = [told.next, told.compacted];
        if (next > Number(place.params.at) && versions.length < SOUGHT) return more();
        authors.find(versions.map((one) => one.mod), next === undefined ? compacted : 0);
      }
    } catch (error) {
      if (!control.signal.aborted) failure = error;
    }
    loading = false;
    m.redraw();
  };
  const restore = async (/** @type {Version} */ one) => {
    const { key } = place.params;
    try {
      const last = versions[0];
      const { done, rev } = await write(
        save(key, one.value ?? "", last.deleted ? "0" : "keep", last.deleted ? 0 : last.mod),
      );
      if (done) tell(
        t.restored(one.mod, rev),
        { label: texts.edit.open, run: () => { location.hash = href("keys", { in: key.slice(0, key.lastIndexOf("/") + 1), key }); } },
      );
      else complain(texts.move.changed);
      of = "";
    } catch (error) {
      complain(error);
    }
    m.redraw();
  };
  const begin = () => {
    if (of === place.params.key) return;
    of = place.params.key ?? "";
    [versions, next, failure] = [[], undefined, undefined];
    authors.close();
    authors = new Authors({ key: of }, m.redraw);
    if (of) more();
  };
  /** The store's versions, and then the changes that only the audit logs still have. @returns {Version[]} */
  const listed = () => {
    const oldest = Math.min(compacted, (versions.at(-1)?.mod ?? Infinity) - 1);
    const logged = next === undefined ? authors.changesUntil(oldest) : [];
    return [...versions, ...logged.filter((one, i) => one.mod !== logged[i - 1]?.mod).map((one) => ({ ...one, compacted: true }))];
  };
  const summary = (/** @type {Version} */ one) => {
    if (one.end !== undefined) return t.maybe(one.deleted ? deletion(authors, one) : t.changed);
    return one.deleted ? deletion(authors, one) : one.compacted ? t.valueGone : size(one.size);
  };
  const steer = (/** @type {KeyboardEvent} */ event, /** @type {number} */ at) => {
    const step = { ArrowDown: 1, j: 1, ArrowUp: -1, k: -1 }[event.key];
    const to = listed()[at + (step ?? 0)];
    if (!step || !to) return;
    event.preventDefault();
    amend({ at: to.mod, with: "" });
  };

  const unbind = bind({ r: () => {
    of = "";
    m.redraw();
  } });
  return {
    onremove: () => {
      control.abort();
      authors.close();
      unbind();
    },
    view: () => {
      begin();
      const { key = "", at: chosen, with: other } = place.params;
      const rows = listed();
      const at = Math.max(0, rows.findIndex((one) => one.mod === Number(chosen)));
      const now = rows[at];
      const before = plain ? undefined : other ? versions.find(
        (one) => one.mod === Number(other),
      ) : versions[at + 1];
      fill(now);
      fill(before);
      if (!key) return m(".empty", m("p", t.noKey));
      return m(".column", [
        m(".bar.history", [
          m(
            "a.button.plain",
            {
              href: href("keys", { in: key.slice(0, key.lastIndexOf("/") + 1), key }),
              "aria-label": texts.back,
            },
            icon("back"),
          ),
          m("h1.cut.start.mono", { title: show(key) }, m("bdi[dir=ltr]", show(key))), m(".gap"),
          now && !now.compacted && [
            m("label.row", [m("span.dim", t.against), m("select", {
              onchange: (/** @type {any} */ event) => {
                plain = event.target.value === "none";
                amend({ with: plain ? "" : event.target.value });
              },
            }, [
              m("option", { value: "", selected: !plain && !other }, t.previous),
              m("option", { value: "none", selected: plain }, t.nothing),
              versions.filter((one) => one !== now).slice(0, 200).map((one) => m(
                "option", { value: one.mod, selected: !plain && Number(other) === one.mod }, number(one.mod),
              )),
            ])]),
            mayWrite(key) && !now.deleted && (at > 0) && m(
              "button", { onclick: () => restore(now), disabled: now.value === undefined }, t.restore,
            ),
          ],
        ]),
        failure && m(".empty", m("p.bad[role=alert]", texts.explain(failure))),
        lacks && m(".empty", m("p", texts.lacks)),
        !failure && !lacks && m(".split", [
          m(".versions[role=listbox][tabindex=0]", {
            "aria-label": t.title, onkeydown: (/** @type {KeyboardEvent} */ event) => steer(event, at),
          }, [
            rows.map((one, i) => m("a.version[role=option][tabindex=-1]", {
              key: one.mod, href: here({ at: one.mod, with: "" }), "aria-selected": String(i === at),
              oncreate: (/** @type {any} */ { dom }) => i === at && dom.scrollIntoView({ block: "nearest" }),
            }, [
              m("b", number(one.mod)), timeCell(authors, one),
              m(
                "span.right", { class: one.deleted ? "bad" : "dim" },
                summary(one),
              ),
              m(".author", authorCells(authors, one)),
            ])),
            m(
              "p.dim.end", { key: "end" },
              loading ? texts.loading : next !== undefined ? m("button", { onclick: more }, texts.more) : rows.length ? (
                compacted ? t.compacted(compacted) : t.all
              ) : t.none,
            ),
          ]),
          now && m(".body[tabindex=0]", { key: now.mod + "," + before?.mod }, m(
            Compared,
            { now, before: before ?? (plain || next !== undefined ? undefined : { mod: 0, deleted: true }) },
          )),
        ]),
        !failure && authorNotes(authors),
      ]);
    },
  };
}
