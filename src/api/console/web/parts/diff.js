// What changes from one text to another, and clashes to be settled.
import m from "mithril";
import { spread } from "../model/json.js";
import { changedLines } from "../model/merge.js";
import { number } from "../model/units.js";
import { texts } from "../texts.js";

const CLASS = { "+": "added", "-": "removed", " ": "", "~": "skipped" };

/** attrs: before, after */
export const Diff = {
  view: ({ attrs }) => {
    const rows = changedLines(...spread([attrs.before, attrs.after]).texts);
    if (!rows.some((row) => row.sign === "+" || row.sign === "-")) return m("p.dim", texts.edit.same);
    return m(".diff", rows.map(({ sign, text }) => (sign === "~" ? m(
      ".skipped", texts.edit.skipped(number(Number(text))),
    ) : m("div", { class: CLASS[sign] }, [
      m("span.sign", sign), m("span", text.replace(/\n$/, "")),
    ]))));
  },
};

/** attrs: hunks, choices (changed in place) */
export const Clashes = {
  view: ({ attrs: { hunks, choices } }) => m(".diff", hunks.map((/** @type {import("../model/merge.js").Hunk} */ hunk, /** @type {number} */ i) => {
    const lines = (/** @type {string[]} */ all, /** @type {string} */ kind, /** @type {string} */ sign) =>
      all.map(
        (text) => m("div", { class: kind }, [m("span.sign", sign), m("span", text.replace(/\n$/, ""))]),
      );
    if (!hunk.clash) {
      const joined = hunk.mine.join("") === hunk.base.join("") ? hunk.theirs : hunk.mine;
      const isNew = joined.join("") !== hunk.base.join("");
      if (!isNew && joined.length > 7) {
        return [
          lines(joined.slice(0, 3), "", " "), m(".skipped", texts.edit.skipped(number(joined.length - 6))),
          lines(joined.slice(-3), "", " "),
        ];
      }
      return lines(joined, isNew ? "added" : "", isNew ? "+" : " ");
    }
    const side = (/** @type {"theirs" | "mine" | "both"} */ name) => m("label.row", [
      m(
        "input[type=radio]",
        { name: "clash" + i, checked: (choices[i] ?? "mine") === name, onchange: () => { choices[i] = name; } },
      ),
      texts.edit[name],
    ]);
    const chosen = choices[i] ?? "mine";
    return m(".clash", [
      m(".row", [side("theirs"), side("mine"), side("both")]),
      lines(hunk.theirs, chosen === "mine" ? "removed" : "added", texts.edit.theirs[0]),
      lines(hunk.mine, chosen === "theirs" ? "removed" : "added", texts.edit.mine[0]),
    ]);
  })),
};
