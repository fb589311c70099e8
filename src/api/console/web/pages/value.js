// One key: its facts, its value in the form that says most, and what can be done.
import m from "mithril";
import { show, toArray, toText, toBase64 } from "../core/bytes.js";
import { amend, here, href, place, go } from "../core/router.js";
import { saveBlob } from "../core/save.js";
import { mayBegin, mayWrite } from "../core/session.js";
import { bind } from "../core/shortcuts.js";
import { leaseHex } from "../model/change.js";
import { formsOf, pieceOf } from "../model/value.js";
import { get } from "../model/write.js";
import { number, size } from "../model/units.js";
import { Shown } from "../parts/code.js";
import { Command, copy } from "../parts/command.js";
import { Dialog, ask, dismiss } from "../parts/dialog.js";
import { icon } from "../parts/icon.js";
import { timeLeft } from "../parts/lease.js";
import { menuButton } from "../parts/menu.js";
import { complain } from "../parts/notice.js";
import { kept } from "./edit.js";
import { askRemove, askMove } from "./acts.js";
import { Edit } from "./edit.js";
import { texts } from "../texts.js";

const FIRST = 256 * 1024 - 1; // bytes of a text that are drawn, with each "more"; base64 wants a multiple of 3
const EDITED = 1.5 * 1024 * 1024; // bytes that an editor still takes well; without flags no value is longer
const WHOLE = ["hex", "protobuf", "k8s"]; // are drawn by lines

/** @param {import("../core/bytes.js").Bytes} value @param {string} name */
const download = (value, name) => saveBlob(new Blob([toArray(value)]), name);

/** attrs: key_ (Mithril has key), rev, changed (the revision of the key's last change seen), onleave */
export function Value({ attrs: first }) {
  /** @type {import("../core/api.js").KeyValue | null | undefined} */
  let kv;
  /** @type {unknown} */
  let failure;
  let control = new AbortController();
  let seen = 0;
  let most = FIRST;
  const key = first.key_;

  const load = async (/** @type {number} */ rev) => {
    control.abort();
    control = new AbortController();
    const { signal } = control;
    try {
      kv = await get(key, rev, signal);
      failure = undefined;
    } catch (error) {
      if (signal.aborted) return;
      if (kv && place.params.edit) complain(error); // what is being written stays in sight
      else failure = error;
    }
    m.redraw();
  };
  const canWrite = () => !first.rev && mayBegin(key);
  const fits = () => (kv?.value.length ?? 0) <= EDITED;
  const mayEdit = () => canWrite() && fits();
  const edit = () => { if (kv && mayEdit()) location.hash = here({ edit: 1 }); };
  const done = () => {
    location.replace(here({ edit: "" }));
    load(first.rev);
  };
  let unbind = () => {};

  const asCommand = () => ask(() => m(
    Dialog, { title: texts.value.asCommand, onclose: dismiss },
    m(Command, { tools: { range: { key: toBase64(key), revision: first.rev || undefined } } }),
  ));

  const actions = () => (kv ? [
    { label: texts.value.copyKey, run: () => copy(show(key)) },
    { label: texts.value.copyValue, run: () => copy(toText(kv?.value ?? "") ?? btoa(kv?.value ?? "")) },
    {
      label: texts.value.download,
      run: () => kv && download(kv.value, show(key).split("/").at(-1) || "value"),
    },
    { label: texts.value.asCommand, run: asCommand },
    null,
    { label: texts.value.duplicate + "…", off: !canWrite(), run: () => kv && askMove(kv, true) },
    { label: texts.value.rename + "…", off: !canWrite(), run: () => kv && askMove(kv, false) },
    { label: texts.value.remove + "…", key: "Del", off: !canWrite(), run: () => kv && askRemove([kv]) },
  ] : []);

  return {
    oninit: ({ attrs }) => { load(attrs.rev); },
    oncreate: () => {
      unbind = bind({
        r: () => load(first.rev), e: edit, h: () => go("history", { key }),
        w: () => go("changes", { key, live: 1 }), Delete: () => kv && canWrite() && askRemove([kv]),
        Escape: () => (place.params.edit ? undefined : first.onleave()),
      });
    },
    onremove: () => {
      control.abort();
      unbind();
    },
    onbeforeupdate: ({ attrs }) => {
      if (attrs.changed > seen && attrs.changed > (kv?.mod ?? 0)) {
        seen = attrs.changed;
        if (!attrs.rev) load(0);
      }
    },
    view: ({ attrs }) => {
      const editing = place.params.edit && !first.rev && mayWrite(key) && fits() && kv;
      const head = m(".bar", [
        m("button.plain", { onclick: attrs.onleave, "aria-label": texts.close, title: "Esc" }, icon("close")),
        m("h1.cut.start", { title: show(key) }, m("bdi[dir=ltr]", show(key))), m(".gap"),
        !editing && kv && [
          kept(key) && m("span.warn", texts.edit.draft),
          canWrite() && m("button", {
            onclick: edit, disabled: !mayEdit(), title: mayEdit() ? "e" : texts.value.long,
          }, texts.value.edit),
          m("a.button", { href: href("history", { key }), title: "h" }, texts.value.history),
          menuButton(actions(), texts.value.actions),
        ],
      ]);
      if (failure) return m("section.value", [
        head,
        m(
          ".empty",
          [m("p.bad", texts.explain(failure)), m("button", { onclick: () => load(attrs.rev) }, texts.retry)],
        ),
      ]);
      if (kv === undefined) return m("section.value", [head]);
      if (kv === null) return m("section.value", [head, m(Missing, { key_: key, rev: attrs.rev })]);
      if (editing) return m("section.value", [head, m(Edit, { base: kv, folder: "", ondone: done })]);
      const forms = formsOf(kv.value);
      const shown = forms.find((form) => form === place.params.as) ?? forms[0];
      const part = WHOLE.includes(shown) ? kv.value : pieceOf(kv.value, most);
      const cut = part.length < kv.value.length;
      return m("section.value", { "aria-label": show(key) }, [
        head,
        m("dl.facts", [
          fact(texts.value.facts.mod, number(kv.mod)), fact(texts.value.facts.created, number(kv.created)),
          fact(texts.value.facts.version, number(kv.version)),
          fact(texts.value.facts.size, size(kv.value.length)),
          kv.lease !== "0" && fact(texts.value.facts.lease, [
            m("a.mono", { href: href("leases", { id: kv.lease }) }, leaseHex(kv.lease)), " ", timeLeft(kv.lease),
          ]),
        ].filter(Boolean)),
        m(".bar", [m(".tabs[role=tablist]", forms.map((name) => m("button[role=tab]", {
          "aria-selected": String(name === shown), onclick: () => {
            amend({ as: name === forms[0] ? "" : name });
            document.querySelector(".value .body")?.scrollTo(0, 0);
          },
        }, texts.value.forms[name]))), m(".gap"), m(
          "button.plain",
          {
            onclick: () => copy(toText(kv?.value ?? "") ?? btoa(kv?.value ?? "")),
            title: texts.value.copyValue, "aria-label": texts.value.copyValue,
          },
          icon("copy"),
        )]),
        m(".body[tabindex=0]", kv.value === "" ? m("p.text.dim", texts.value.empty) : [
          m(Shown, { value: part, form: cut && shown === "json" ? "text" : shown, key_: key }),
          cut && m(".foot", [texts.value.first(size(part.length), size(kv.value.length)), m(
            "button", { onclick: () => { most += FIRST + 1; } }, texts.more,
          ),
            m("button", { onclick: () => kv && download(kv.value, "value") }, texts.value.download)]),
        ]),
      ]);
    },
  };
}

/** @param {string} name @param {import("mithril").Children} value */
const fact = (name, value) => m("div", { key: name }, [m("dt", name), m("dd", value)]);

const Missing = {
  view: ({ attrs }) => m(".empty", [
    m("h2", texts.value.gone), m("p.dim", texts.value.goneNow),
    m(".row", [
      m("a.button", { href: href("history", { key: attrs.key_ }) }, texts.value.seeHistory),
      !attrs.rev && mayWrite(attrs.key_) && m(
        "a.button", { href: href("keys", { in: place.params.in, create: attrs.key_ }) }, texts.value.createIt,
      ),
    ]),
  ]),
};
