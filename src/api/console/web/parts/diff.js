// What changes from one text to another, and clashes to be settled.
import m from "mithril";
import { changedFields } from "../model/jsondiff.js";
import { changedLines } from "../model/merge.js";
import { number } from "../model/units.js";
import { texts } from "../texts.js";

const CLASS = { "+": "added", "-": "removed", " ": "", "~": "skipped" };

/** attrs: before, after, same (the message if they are equal) */
export function Diff() {
  let [before, after, sameFields] = ["", "", false];
  /** @type {{sign: keyof CLASS, text: string, path?: string}[]} */
  let rows = [];
  return {
    view: ({ attrs }) => {
      if (attrs.before === attrs.after) return m("p.dim", attrs.same ?? texts.edit.same);
      if (attrs.before !== before || attrs.after !== after) {
        ({ before, after } = attrs);
        const fields = changedFields(before, after);
        sameFields = fields?.every((row) => row.sign !== "+" && row.sign !== "-") ?? false;
        rows = fields && !sameFields ? fields : changedLines(before, after);
      }
      return m(".diff", [
        sameFields && m(".skipped", texts.edit.sameFields),
        rows.map(({ sign, text, path }) => (sign === "~" ? m(
          ".skipped", texts.edit.skipped(number(Number(text))), path && m("code", "  " + path),
        ) : m("div", { class: CLASS[sign] }, [
          m("span.sign", sign), m("span", text.replace(/\n$/, "")),
        ]))),
      ]);
    },
  };
}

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
      return isNew ? [lines(hunk.base, "removed", "-"), lines(joined, "added", "+")] : lines(joined, "", " ");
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
      m(".row", [side("theirs"), side("mine"), !hunk.exclusive && side("both")]),
      lines(hunk.theirs, chosen === "mine" ? "removed" : "added", texts.edit.theirs[0]),
      lines(hunk.mine, chosen === "theirs" ? "removed" : "added", texts.edit.mine[0]),
    ]);
  })),
};
