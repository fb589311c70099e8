// How far a long piece of work is.
import m from "mithril";

/** attrs: done, of, text */
export const Progress = {
  view: ({ attrs: { done, of, text } }) => m(".row[role=status]", [
    m("progress", { max: of, value: done }), m("span.dim", text),
  ]),
};
