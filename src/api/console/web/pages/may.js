// May a user do this with a key, and by which role.
import m from "mithril";
import { own } from "../core/api.js";
import { named, read, unnamed } from "../core/bytes.js";
import { session } from "../core/session.js";
import { rangeWords } from "../model/rights.js";
import { texts } from "../texts.js";

const t = texts.access;

/** attrs: users (names; empty: only oneself can be asked for) */
export function May() {
  let [user, key, write, lacks] = ["", "/", false, false];
  /** @type {any} */
  let told;
  /** @type {unknown} */
  let failure;
  const look = async (/** @type {Event} */ event) => {
    event.preventDefault();
    [told, failure] = [undefined, undefined];
    try {
      told = await own("permit", { user: user || undefined, ...named("key", read(key)), write });
      lacks = !told;
    } catch (error) {
      failure = error;
    }
    m.redraw();
  };
  return {
    view: ({ attrs: { users } }) => session.auth && !lacks && m("form.may", { onsubmit: look }, [
      m(".row.wrap", [
        m("span", t.may),
        users.length > 0 ? m(
          "select",
          { "aria-label": t.user, onchange: (/** @type {any} */ event) => { user = event.target.value; } },
          users.map((/** @type {string} */ name) => m(
            "option", { value: name, selected: name === (user || session.user) }, name,
          )),
        ) : m("b", session.user),
        m(
          "select",
          { "aria-label": t.what, onchange: (/** @type {any} */ event) => { write = event.target.value === "w"; } },
          [m("option", { value: "r" }, t.types.READ), m("option", { value: "w" }, t.types.WRITE)],
        ),
        m(
          "input.mono.gap",
          { "aria-label": texts.edit.key, value: key, spellcheck: false, oninput: (/** @type {any} */ event) => { key = event.target.value; } },
        ),
        m("button", t.ask),
      ]),
      failure && m("p.bad[role=alert]", texts.explain(failure)),
      told && m("p[role=status]", [
        m("b", { class: told.allowed ? "ok" : "bad" }, told.allowed ? t.yes : t.no), " ",
        told.allowed ? told.ranges.filter((/** @type {any} */ one) => one.covers).slice(0, 1).map((/** @type {any} */ one) => t.because(
          one.role, rangeWords({ key: unnamed(one, "k") ?? "", end: unnamed(one, "end") ?? "" }),
        ))
          : told.roles.length ? t.notBy(told.roles.join(", ")) : t.noRole,
        told.at_least && [" ", m("span.dim", t.moreRanges(told.ranges.length))],
      ]),
    ]),
  };
}
