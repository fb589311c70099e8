// What has changed below a prefix: recently, between two revisions, or as it happens.
import m from "mithril";
import { own } from "../core/api.js";
import { named, read, show, unnamed } from "../core/bytes.js";
import { amend, here, href, place } from "../core/router.js";
import { session } from "../core/session.js";
import { bind } from "../core/shortcuts.js";
import { Authors } from "../model/authors.js";
import { get } from "../model/write.js";
import { putBack } from "../model/putback.js";
import { clock, digits, number, size } from "../model/units.js";
import { authorCells, authorNotes, deletion, timeCell } from "../parts/author.js";
import { Diff } from "../parts/diff.js";
import { comparable } from "../parts/forms.js";
import { askFor } from "../parts/form.js";
import { forbidden } from "../parts/nomatch.js";
import { complain, tell } from "../parts/notice.js";
import { Live } from "./live.js";
import { Recent } from "./recent.js";
import { moveFocus } from "../parts/roving.js";
import { texts } from "../texts.js";
import { changeTexts } from "../texts_changes.js";

/** @typedef {import("../model/putback.js").Changed} Changed */

const MOST = 2000;
const t = changeTexts;
const SPANS = [["5", 5], ["60", 60], ["1440", 1440]];

/** The two values of a key that changed, side by side. attrs: one, from, to */
function Both({ attrs: { one, from, to } }) {
  /** @type {string[] | undefined} */
  let values;
  /** @type {unknown} */
  let failure;
  Promise.all([one.was ? get(one.key, from) : null, one.is ? get(one.key, to) : null]).then((kvs) => {
    values = comparable(kvs.map((kv) => kv?.value ?? ""), one.key);
  }).catch((error) => { failure = error; }).then(m.redraw);
  return {
    view: () => (failure ? m(".empty.bad", texts.explain(failure)) : values ? m(
      Diff, { before: values[0], after: values[1] },
    ) : m(".empty.dim", texts.loading)),
  };
}

function Between() {
  /** @type {(Changed & import("../parts/author.js").Change)[]} */
  let found = [];
  let [of, from, to, next, running, lacks] = ["", 0, 0, /** @type {any} */ (null), false, false];
  /** @type {unknown} */
  let failure;
  let control = new AbortController();
  let authors = new Authors({}, m.redraw);

  const more = async () => {
    const { signal } = control;
    running = true;
    try {
      do {
        const told = await own(
          "changes",
          { ...named("prefix", place.params.in ?? ""), from, to, ...next, limit: 500, budget_ms: 500 },
          signal,
        );
        lacks = !told;
        if (!told) break;
        [from, to] = [told.from, told.to];
        found.push(...told.items.map((/** @type {any} */ one) => (
          { key: unnamed(one, "k"), was: one.was, is: one.is, same: one.same ?? false, mod: one.mod ?? 0, time: one.time }
        )));
        const after = unnamed(told, "next");
        next = after === undefined ? null : named("after", after);
        m.redraw();
      } while (next && found.length < MOST);
      authors.find(found.map((one) => one.mod));
    } catch (error) {
      if (!signal.aborted) failure = error;
    }
    if (control.signal === signal) running = false;
    m.redraw();
  };
  const begin = () => {
    const now = [place.params.in, place.params.from, place.params.to].join(" ");
    if (now === of) return;
    control.abort();
    control = new AbortController();
    authors.close();
    authors = new Authors({ prefix: place.params.in }, m.redraw);
    [of, found, next, failure, from, to] = [
      now, [], null, undefined, Number(place.params.from ?? 0), Number(place.params.to ?? 0),
    ];
    more();
  };
  const back = () => askFor({
    title: t.backTitle(found.length), go: t.back, loss: true,
    about: () => m("p", t.backAbout(found.filter((one) => !one.was).length, number(from))),
    run: async () => {
      const done = await putBack(found, from, m.redraw);
      of = "";
      if (done < found.length) throw new Error(t.backStopped(done));
      return t.backDone(done);
    },
  });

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
      if (lacks) return m(".empty", m("p", texts.lacks));
      if (failure) return m(".empty", m("p.bad[role=alert]", texts.explain(failure)));
      const chosen = found.find((one) => one.key === place.params.key) ?? found[0];
      return m(".column.gap", [
        m(".split.even", [
          m(".versions[role=listbox]", {
            "aria-label": t.title, onkeydown: (/** @type {KeyboardEvent} */ event) => { moveFocus(event)?.click(); },
          }, [
            found.map((one) => {
              const kind = !one.was ? "+" : !one.is ? "-" : "~";
              return m("a.changed[role=option]", {
                key: "=" + one.key, href: here({ key: one.key }), "aria-selected": String(one === chosen),
                tabindex: one === chosen ? 0 : -1,
              }, [
                m(
                  "b",
                  {
                    class: { "+": "ok", "-": "bad", "~": "warn" }[kind], title: t.kinds[kind],
                    "aria-label": t.kinds[kind],
                  },
                  kind,
                ),
                m("span.cut.start.mono", { title: show(one.key) }, m("bdi[dir=ltr]", show(one.key))),
                m("span.right.dim", one.same ? t.same : one.is ? size(one.is.size) : from > to ? t.absent : deletion(authors, one)),
                m(".author", [m("span", number(one.mod)), timeCell(authors, one), authorCells(authors, one)]),
              ]);
            }),
            !found.length && !running && m("p.end.dim", { key: "none" }, forbidden(place.params.in) ?? t.none),
          ]),
          chosen && m(".body[tabindex=0]", { key: "=" + chosen.key }, m(Both, { one: chosen, from, to })),
        ]),
        authorNotes(authors),
        m(".foot[role=status]", [
          running ? texts.loading : t.sum(found.length, number(from), number(to)),
          next && !running && m("button", { onclick: more }, texts.more), m(".gap"),
          !session.readOnly && !next && found.length > 0 && m("button", { onclick: back }, t.back + "…"),
        ]),
      ]);
    },
  };
}

/**
 * Attributes of an input that shows a value of the URL. A redraw does not undo what is being typed.
 * @param {string} value
 */
function showing(value) {
  const update = (/** @type {any} */ { dom }) => {
    if (dom.dataset.shown !== value) dom.value = dom.dataset.shown = value;
  };
  return { oncreate: update, onupdate: update };
}

export default function Changes() {
  /**
   * Goes to the revision there was so many minutes ago.
   * @param {number} minutes
   */
  const since = async (minutes) => {
    const told = await own("times", { moments: [Date.now() - minutes * 60000] }).catch(() => null);
    if (told && !told.revs[0]) tell(t.known(clock(told.since.time)));
    const rev = told?.revs?.[0] || told?.since?.rev || 1;
    location.hash = here({ from: Math.max(rev, session.compacted), to: "", key: "" });
  };
  const submit = (/** @type {any} */ event) => {
    event.preventDefault();
    const { prefix, from, to } = event.target.elements;
    const rev = (/** @type {any} */ field) => digits(field?.value ?? "");
    const invalid = [from, to].find((field) => field?.value.trim() && !rev(field));
    if (invalid) return complain(texts.badRevision(invalid.value));
    location.hash = here({ in: read(prefix.value), from: rev(from), to: rev(to), key: "" });
  };
  return {
    view: () => {
      const { live, in: prefix = "", from = "", to = "", key, deletes, heartbeats } = place.params;
      const hasChoice = live ? !key : !Number(from);
      const hidesHeartbeats = hasChoice && !heartbeats;
      const shown = live ? t.live : Number(from) ? t.between : deletes ? t.deletes : t.recent;
      const tab = (/** @type {string} */ text, /** @type {import("../core/router.js").Params} */ params) => m(
        "a.button.plain[role=tab]",
        { href: href("changes", { in: prefix, ...params, heartbeats }), "aria-selected": String(text === shown) }, text,
      );
      return m(".column", [
        m("form.bar", { onsubmit: submit }, [
          m(".tabs[role=tablist]", [
            tab(t.recent, {}), tab(t.deletes, { deletes: 1 }), tab(t.live, { live: 1 }),
            shown === t.between && tab(t.between, { from, to }),
          ]),
          m("input.mono.gap", {
            name: "prefix", "aria-label": t.below, placeholder: t.below, spellcheck: false,
            ...showing(show(live && key ? key : prefix)),
            onchange: (/** @type {any} */ event) => shown !== t.between && amend({ in: read(event.target.value), key: "" }),
          }),
          hasChoice && m("label.row.heartbeats", { title: t.heartbeatsAbout }, [
            m("input[type=checkbox]", {
              checked: !hidesHeartbeats, onchange: () => amend({ heartbeats: hidesHeartbeats ? 1 : "" }),
            }),
            t.showHeartbeats,
          ]),
          !live && [
            m(
              "label.row",
              [
                m("span.dim", t.from),
                m("input", { name: "from", inputmode: "numeric", size: 8, ...showing(from) }),
              ],
            ),
            m("label.row", [
              m("span.dim", t.to),
              m(
                "input",
                { name: "to", inputmode: "numeric", size: 8, ...showing(to), placeholder: texts.frame.now },
              ),
            ]),
            m("button.main", t.go),
            SPANS.map(([name, minutes]) => m(
              "button.plain[type=button]", { onclick: () => since(Number(minutes)) }, t.spans[name],
            )),
          ],
        ]),
        [live ? m(
          Live, { key: `live ${hidesHeartbeats} ${prefix} ${key ?? ""}`, prefix, only: key, hidesHeartbeats },
        ) : shown === t.between ? m(Between, { key: "between" })
          : m(Recent, { key: `${shown} ${hidesHeartbeats} ${prefix}`, prefix, deletesOnly: !!deletes, hidesHeartbeats })],
      ]);
    },
  };
}

