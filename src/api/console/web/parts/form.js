// A dialog that asks for what an action needs, says what it will do, and does it.
import m from "mithril";
import { Command } from "./command.js";
import { Dialog, ask, dismiss } from "./dialog.js";
import { complain, tell } from "./notice.js";
import { texts } from "../texts.js";

/**
 * @typedef {{name: string, label: string, type?: "text" | "password" | "check", value?: string | boolean, options?: [string, string][], hint?: string}} Field
 * @typedef {Record<string, any>} Values
 */

/** @param {Field} field @param {Values} values @param {boolean} first */
function draw(field, values, first) {
  const { name, label, type = "text", options } = field;
  const focus = ({ dom }) => first && dom.focus();
  const change = (/** @type {any} */ event) => { values[name] = type === "check" ? event.target.checked : event.target.value; };
  if (type === "check") return m(
    "label.row", { key: name },
    [m("input[type=checkbox]", { name, checked: values[name], onchange: change }), label],
  );
  return m("label.field", { key: name }, [
    m("span", label),
    options ? m(
      "select", { name, onchange: change, oncreate: focus },
      options.map(([value, text]) => m("option", { value, selected: value === values[name] }, text)),
    )
      : m("input", {
        name, type, value: values[name], spellcheck: false,
        autocomplete: type === "password" ? "new-password" : "off", oninput: change, oncreate: focus,
      }),
    field.hint && m("span", field.hint),
  ]);
}

/** @param {Field[]} fields @returns {Values} */
const initialValues = (fields) => Object.fromEntries(
  fields.map((field) => [field.name, field.value ?? (field.type === "check" ? false : "")]),
);

/**
 * `about` says what it does, `run` does it and may give what to tell, or to do next; what
 * it throws is shown, and the dialog stays.
 * @param {{title: string, go: string, fields?: Field[], loss?: boolean, about?: (values: Values) => any,
 *   command?: (values: Values) => string, ready?: (values: Values) => boolean, run: (values: Values) => Promise<string | (() => void) | void>}} options
 */
export function askFor({ title, go, fields = [], loss, about, command, ready, run }) {
  const values = initialValues(fields);
  let [busy, fault] = [false, ""];
  const can = () => !busy && (ready?.(values) ?? true);
  const submit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    if (!can()) return;
    [busy, fault] = [true, ""];
    try {
      const done = await run(values);
      dialog.close();
      if (typeof done === "function") done();
      else if (done) tell(done);
    } catch (error) {
      if (dialog.isOpen()) fault = texts.explain(error);
      else complain(error);
    }
    busy = false;
    m.redraw();
  };
  const dialog = ask(() => m(Dialog, { title, onclose: dismiss }, m("form.fields", { onsubmit: submit }, [
    about && m("div.fields", about(values)),
    ...fields.map((field, i) => m("div", draw(field, values, i === 0))),
    fault && m("p.fault[role=alert]", fault),
    command && m(Command, { tools: { etcdctl: command(values) } }),
    m(".row.end", [
      m("button[type=button]", { onclick: dismiss }, texts.cancel),
      m(
        "button",
        {
          // A browser ignores Enter in a form whose button is `disabled`, and the redraw that
          // enables the button can come after that key. So it stays enabled, and `submit` checks the state.
          class: loss ? "loss" : "main", "aria-disabled": String(!can()),
          oncreate: ({ dom }) => !fields.length && dom.focus(),
        },
        busy ? texts.busy : go,
      ),
    ]),
  ])));
}

/**
 * A dialog for an action that needs a shell. `commands` returns pairs of an explanation and a command line.
 * @param {{title: string, about?: string, fields?: Field[], commands?: (values: Values) => [string, string][]}} options
 */
export function showCommands({ title, about, fields = [], commands }) {
  const values = initialValues(fields);
  const foot = () => m("button.main", { onclick: dismiss }, texts.close);
  ask(() => m(Dialog, { title, onclose: dismiss, foot: foot() }, m(".fields", [
    about && m("p", about),
    ...fields.map((field, i) => m("div", draw(field, values, i === 0))),
    commands?.(values).map(([text, line]) => [m("p", text), m(Command, { tools: { chorad: line } })]),
  ])));
}
