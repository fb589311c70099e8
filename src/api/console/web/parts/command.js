// What an action is in the words of other tools, to copy.
import m from "mithril";
import { rangeTools, txnTools } from "../model/tools.js";
import { texts } from "../texts.js";
import { tell } from "./notice.js";

/** @param {string} text */
export async function copy(text) {
  // Over http from another machine there is no navigator.clipboard.
  if (navigator.clipboard) await navigator.clipboard.writeText(text);
  else {
    const area = document.createElement("textarea");
    area.value = text;
    (document.querySelector("dialog[open]") ?? document.body).append(area);
    area.select();
    document.execCommand("copy");
    area.remove();
  }
  tell(texts.copied);
}

let tool = localStorage.getItem("chorad.tool") ?? "etcdctl";

/**
 * The command by the tool's name; of a request it is written here.
 * @param {any} tools
 * @returns {Record<string, string>}
 */
function written(tools) {
  if (typeof tools.txn === "object") return txnTools(tools.txn, location);
  if (typeof tools.range === "object") return rangeTools(tools.range, location);
  return tools;
}

/** attrs.tools: the command by the tool's name, or {txn} or {range} with the body of such a call. */
export const Command = {
  view: ({ attrs }) => {
    const tools = written(attrs.tools);
    const shown = tools[tool] === undefined ? Object.keys(tools)[0] : tool;
    return m(".command", [
      m(".row", [
        m(".tabs[role=tablist]", { "aria-label": texts.command }, Object.keys(tools).map((name) => m("button[role=tab][type=button]", {
          "aria-selected": String(name === shown),
          onclick: () => {
            tool = name;
            localStorage.setItem("chorad.tool", name);
          },
        }, name))),
        m(".gap"), m("button.plain[type=button]", { onclick: () => copy(tools[shown]) }, texts.copy),
      ]),
      m("pre", tools[shown].length > 4000 ? tools[shown].slice(0, 4000) + " …" : tools[shown]),
    ]);
  },
};
