// A line with etcdctl's words, and what it answered.
import m from "mithril";
import { href } from "../core/router.js";
import { save } from "../core/save.js";
import { TYPED } from "../core/session.js";
import { onLeave } from "../core/shortcuts.js";
import { complete, common } from "../model/complete.js";
import { commands } from "../model/commands.js";
import { confirmation } from "../model/deletions.js";
import { cellText, plan } from "../model/run.js";
import { copy } from "../parts/command.js";
import { askFor } from "../parts/form.js";
import { icon } from "../parts/icon.js";
import { buildRange, buildTxn } from "./build.js";
import { texts } from "../texts.js";

/** @typedef {import("../model/run.js").Plan} Plan */
/** @typedef {{line: string, output?: import("../model/commands.js").Output, fault?: string, took?: number, stop?: () => void}} Entry */

const MOST = 5000; // rows a watch may fill
/**
 * What was asked stays while the tab lives.
 * @type {Entry[]}
 */
const entries = [];
/** @type {string[]} */
const typed = JSON.parse(localStorage.getItem(TYPED) ?? "[]");

/** @param {string} line */
function remember(line) {
  if (typed.at(-1) === line || /\buser\s+add\b|--user\b|--password\b/.test(line)) return; // they have a password in them
  typed.push(line);
  typed.splice(0, typed.length - 200);
  localStorage.setItem(TYPED, JSON.stringify(typed));
}

/** @param {Entry} entry @param {Plan} planned */
async function run(entry, planned) {
  const from = performance.now();
  try {
    if (planned.follow) {
      const control = new AbortController();
      entry.stop = () => control.abort();
      const output = entry.output = { rows: /** @type {any[]} */ ([]) };
      await planned.follow(planned.parsed, control.signal, (rows) => {
        output.rows.push(...rows);
        output.rows.splice(0, output.rows.length - MOST);
        m.redraw();
      }).catch((error) => { if (!control.signal.aborted) throw error; });
    } else entry.output = await planned.run();
    const { file } = entry.output;
    if (file) save(file.href, file.name);
  } catch (error) {
    entry.fault = texts.explain(error);
  }
  entry.stop = undefined;
  entry.took = performance.now() - from;
  m.redraw();
}

const cell = (/** @type {import("../model/commands.js").Cell} */ one) => (typeof one === "string" || "value" in one ? cellText(one) : m(
  "a", { href: href("keys", { in: one.key.slice(0, one.key.lastIndexOf("/") + 1), key: one.key }) },
  cellText(one),
));

const Answer = {
  view: ({ attrs: { output } }) => (output.head
    ? m(".scroll", m("table", [m(
      "thead", m("tr", output.head.map((/** @type {string} */ name) => m("th", name))),
    ),
      m(
        "tbody", output.rows.map((/** @type {any[]} */ row) => m("tr", row.map((one) => m("td", cell(one))))),
      )]))
    : m("pre", output.rows.map((/** @type {any[]} */ row) => [row.map(cell), "\n"]), output.omission)),
};

const Entry = {
  view: ({ attrs: { entry, again } }) => m("section.entry", [
    m(".asked", [
      m("span.dim", "›"),
      m("button.plain.line", { title: texts.query.again, onclick: () => again(entry.line) }, entry.line),
      m(".gap"),
      entry.stop ? m(
        "button", { onclick: entry.stop }, texts.query.stop,
      ) : entry.took === undefined ? m("span.dim", texts.loading) : m("span.dim", `${entry.took.toFixed(0)} ms`),
      entry.output && m("button.plain", {
        "aria-label": texts.query.copyOutput(entry.line), title: texts.copy,
        onclick: () => copy(
          entry.output.rows.map((/** @type {any[]} */ row) => row.map(cellText).join("\t")).join("\n"),
        ),
      }, icon("copy", 14)),
    ]),
    entry.fault && m("p.bad[role=alert]", entry.fault), entry.output && m(Answer, { output: entry.output }),
  ]),
};

const EXAMPLES = [
  "get / --prefix --keys-only --limit 20", "endpoint status --cluster", "member list", "watch / --prefix",
  "put greeting hello", "get greeting -w json",
];

export default function Query() {
  let [line, sure, at, marked] = ["", "", typed.length, -1];
  /** @type {import("../model/complete.js").Suggestion[]} */
  let found = [];
  let from = 0;
  let warning = "";
  /** @type {Plan} The command that the warning describes. Its substitutions do not run again. */
  let warnedOf;
  let control = new AbortController();
  /** @type {HTMLInputElement} */
  let input;

  const write = (/** @type {string} */ text) => {
    [line, sure, found, marked] = [text, "", [], -1];
    input.focus();
  };
  const suggest = async () => {
    control.abort();
    control = new AbortController();
    const { signal } = control;
    const told = await complete(line, signal).catch(() => null);
    if (!told || signal.aborted) return;
    [from, found, marked] = [told.from, told.found.slice(0, 40), -1];
    m.redraw();
  };
  const take = (/** @type {import("../model/complete.js").Suggestion} */ one) => {
    line = line.slice(0, from) + one.text + (one.whole ? " " : "");
    suggest();
  };
  const tab = async () => {
    if (!found.length) await suggest();
    const shared = found.length ? common(found) : "";
    if (marked >= 0 || found.length === 1) take(found[Math.max(0, marked)]);
    else if (shared.length > line.length - from) {
      line = line.slice(0, from) + shared;
      suggest();
    }
    m.redraw();
  };
  const submit = async () => {
    const asked = line.trim();
    if (!asked) return;
    if (asked === "clear") {
      entries.length = 0;
      return write("");
    }
    /** @type {Entry} */
    const entry = { line: asked };
    const begin = (/** @type {Plan} */ planned) => {
      run(entry, planned);
      add(entry);
    };
    try {
      if (asked === "help") entry.output = {
        head: [],
        rows: Object.entries(commands).map(([name, { takes, about }]) => [`${name} ${takes}`, about]),
      };
      else {
        const planned = sure === asked ? warnedOf : await plan(asked);
        if (planned.loss && sure !== asked) {
          const text = await confirmation(planned.name, planned.parsed);
          if (line.trim() === asked) [sure, warning, warnedOf, found] = [asked, text, planned, []];
          return m.redraw();
        }
        if (planned.secret) return askFor({
          title: texts.access.passwordOf(planned.secret), go: texts.query.run,
          fields: [{ name: "password", label: texts.login.password, type: "password" }],
          ready: ({ password }) => password !== "", // the Enter that ran the line may still come
          run: async ({ password }) => {
            planned.parsed.password = password;
            begin(planned);
          },
        });
        return begin(planned);
      }
    } catch (error) {
      entry.fault = error instanceof Error ? error.message : String(error);
    }
    entry.took = 0;
    add(entry);
  };
  const add = (/** @type {Entry} */ entry) => {
    entries.push(entry);
    entries.splice(0, entries.length - 50);
    remember(entry.line);
    at = typed.length;
    write("");
    m.redraw();
  };
  const keydown = (/** @type {KeyboardEvent} */ event) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (event.key === "Tab" && !event.shiftKey && line) tab();
    else if (event.key === "Enter") {
      if (marked >= 0) take(found[marked]);
      else submit();
    } else if (event.key === "Escape") [sure, found, marked] = ["", [], -1];
    else if (
      event.key === "c" && event.ctrlKey && input.selectionStart === input.selectionEnd
    ) entries.at(-1)?.stop?.();
    else if (step && found.length && line) marked = (marked + step + found.length + 1) % (found.length + 1);
    else if (step) {
      at = Math.max(0, Math.min(typed.length, at + step));
      line = typed[at] ?? "";
    } else return;
    event.preventDefault();
  };

  return {
    onremove: () => {
      control.abort();
      entries.forEach((entry) => entry.stop?.());
    },
    view: () => m(".query", [
      m(".out[tabindex=0]", { onupdate: ({ dom, state }) => {
        const size = entries.length * 1e6 + (entries.at(-1)?.output?.rows.length ?? 0) + (
          entries.at(-1)?.took === undefined ? 0 : 0.5
        );
        if (state.size !== size) dom.scrollTop = dom.scrollHeight;
        state.size = size;
      } }, entries.length ? entries.map((entry) => m(Entry, { entry, again: write }))
        : m(".empty", [
          m("p", texts.query.welcome),
          EXAMPLES.map((text) => m("button.plain.mono", { onclick: () => write(text) }, text)),
        ])),
      m(".ask", [
        found.length > 0 && m(".words[role=listbox]", { id: "words" }, found.map((one, i) => m("div[role=option]", {
          id: "word-" + i, "aria-selected": String(i === marked), onmousedown: (/** @type {Event} */ event) => {
            event.preventDefault();
            take(one);
          },
          onupdate: ({ dom }) => i === marked && dom.scrollIntoView({ block: "nearest" }),
        }, [m("span", one.text), m("span.dim.cut", one.about)]))),
        sure && m("p.warn[role=alert]", warning),
        m(".row", [
          m("span.dim.mono", "etcdctl"), m("input.mono.gap[role=combobox]", {
            type: "text", "aria-label": texts.query.label, placeholder: texts.query.placeholder,
            spellcheck: false, autocomplete: "off", autocapitalize: "none", value: line,
            "aria-expanded": String(found.length > 0), "aria-controls": "words",
            "aria-activedescendant": marked >= 0 ? "word-" + marked : false,
            oncreate: ({ dom }) => {
              input = dom;
              dom.focus();
            },
            oninput: () => {
              [line, sure] = [input.value, ""];
              if (line) suggest();
              else found = [];
            },
            onkeydown: keydown, onblur: onLeave(() => { found = []; }),
          }),
          m("button.main", { onclick: submit }, texts.query.run),
          m("button", { onclick: () => buildRange(write) }, texts.query.range),
          m("button", { onclick: () => buildTxn(write) }, texts.query.txn),
        ]),
      ]),
    ]),
  };
}

