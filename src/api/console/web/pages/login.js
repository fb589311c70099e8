// The login, over the page: what was being done there stays.
import m from "mithril";
import { Failure } from "../core/api.js";
import { login } from "../core/session.js";
import { Dialog } from "../parts/dialog.js";
import { hasDrafts } from "./edit.js";
import { texts } from "../texts.js";

/** attrs: ondone */
export function Login() {
  let [name, password, fault, busy] = [sessionStorage.getItem("chorad.user") ?? "", "", "", false];
  // After a failure the server lets the next try wait: it is made when it may be.
  const patiently = async (/** @type {() => Promise<void>} */ run) => {
    for (;;) {
      try {
        return await run();
      } catch (error) {
        const wait = error instanceof Failure && error.status === 429 && / in (\d+) s$/.exec(error.message);
        if (!wait) throw error;
        fault = texts.login.wait(Number(wait[1]));
        m.redraw();
        await new Promise((resolve) => setTimeout(resolve, Number(wait[1]) * 1000));
      }
    }
  };
  const submit = async (/** @type {Event} */ event, /** @type {any} */ attrs) => {
    event.preventDefault();
    if (busy) return;
    [busy, fault] = [true, ""];
    try {
      await patiently(() => login(name, password));
      attrs.ondone();
    } catch (error) {
      fault = texts.explain(error);
    }
    [busy, password] = [false, ""];
    m.redraw();
  };
  return {
    view: ({ attrs }) => m(Dialog, {
      title: texts.login.title, size: "small", locked: true, onclose: () => {},
    },
      m("form.fields", { onsubmit: (/** @type {Event} */ event) => submit(event, attrs) }, [
        m("p.dim", [texts.login.why, hasDrafts() && [" ", texts.login.kept]]),
        m("label.field", [m("span", texts.login.name), m("input", {
          name: "username", autocomplete: "username", value: name, spellcheck: false, autocapitalize: "none",
          oninput: (/** @type {any} */ event) => { name = event.target.value; },
          oncreate: ({ dom }) => !name && dom.focus(),
        })]),
        m("label.field", [m("span", texts.login.password), m("input", {
          type: "password", name: "password", autocomplete: "current-password", value: password,
          oninput: (/** @type {any} */ event) => { password = event.target.value; },
          oncreate: ({ dom }) => name && dom.focus(),
        })]),
        fault && m("p.fault[role=alert]", fault),
        m("button.main", { disabled: busy }, texts.login.go),
      ])),
  };
}
