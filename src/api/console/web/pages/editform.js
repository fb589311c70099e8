// The form that creates or changes a key: value, lease, review, and the merge after a
// concurrent write. The draft is kept until it is saved or discarded.
import m from "mithril";
import { read, show, toText } from "../core/bytes.js";
import { once } from "../core/once.js";
import { bind } from "../core/shortcuts.js";
import { save } from "../model/change.js";
import { bytesOf, display, mergeValues, storedText } from "../model/draft.js";
import { format, isJson, tighten } from "../model/json.js";
import { parseTree } from "../model/jsontree.js";
import { editForm, formOf } from "../model/value.js";
import { leaseOf, write } from "../model/write.js";
import { Command } from "../parts/command.js";
import { Clashes } from "../parts/diff.js";
import { Dialog, ask, dismiss } from "../parts/dialog.js";
import { Editor } from "../parts/editor.js";
import { complain, tell } from "../parts/notice.js";
import { plannedLease, reviewOf } from "../parts/review.js";
import { Lease, forget, keep, kept, toolsOf } from "./edit.js";
import { texts } from "../texts.js";

/** @typedef {import("../core/api.js").KeyValue} KeyValue */
/** @typedef {import("./edit.js").Draft} Draft */

const EDITED = /** @type {const} */ (["text", "hex", "base64"]);

/** @param {KeyValue | null} base @param {string} folder @returns {Draft} */
function begin(base, folder) {
  return {
    ...display(base?.value ?? "", base ? editForm(base.value) : "text"), name: show(base?.key ?? folder), base,
    lease: { kind: base && base.lease !== "0" ? "keep" : "none", text: "" },
  };
}

const canFormat = once((/** @type {string} */ text) => parseTree(text) !== null);
const decoded = {
  hex: once((/** @type {string} */ text) => bytesOf({ text, form: "hex" })),
  base64: once((/** @type {string} */ text) => bytesOf({ text, form: "base64" })),
};

/**
 * The forms that can show the draft; none if its hex or base64 is invalid. This runs on every
 * keystroke, so it does not compute the bytes of text.
 * @param {Draft} draft
 */
function possibleForms({ text, form }) {
  const bytes = form === "text" ? "" : decoded[form](text);
  return bytes === null ? [] : EDITED.filter((one) => one !== "text" || toText(bytes) !== null);
}

/** attrs: base (null to create), folder, ondone(key | null) */
export function EditForm({ attrs: first }) {
  const id = first.base?.key ?? "";
  const old = kept(id);
  let draft = old ?? begin(first.base, first.folder);
  let busy = false;
  /** @type {ReturnType<typeof ask> | undefined} The latest dialog that can end the edit. */
  let dialog;
  let unbind = () => {};

  const change = () => keep(id, draft);
  const value = () => bytesOf(draft);
  const planned = (/** @type {string} */ lease) => save(
    draft.base?.key ?? read(draft.name), value() ?? "", lease, draft.base?.mod ?? 0,
  );
  const leave = (/** @type {string | null} */ key) => {
    forget(id);
    dialog?.close();
    first.ondone(key);
  };

  const commit = async () => {
    if (busy) return;
    busy = true;
    try {
      const change = planned(await leaseOf(draft.lease, draft.base?.lease ?? "0"));
      const { done, rev, now } = await write(change);
      const key = change.when[0].key;
      if (done) {
        const before = draft.base;
        tell(
          before ? texts.edit.saved(rev) : texts.edit.created(rev),
          before ? { label: texts.undo, run: () => undo(before, rev) } : undefined,
        );
        leave(key);
      } else settle(now[0], key);
    } catch (error) {
      complain(error);
    }
    busy = false;
    m.redraw();
  };

  const review = () => {
    if (!draft.base && !draft.name) return complain(texts.edit.needKey);
    const bytes = value();
    if (bytes === null) return complain(texts.edit.broken[draft.form]);
    if (
      draft.lease.kind === "ttl" && !/^\s*[1-9]\d*\s*$/.test(draft.lease.text)
    ) return complain(texts.edit.leaseBad);
    if (
      draft.lease.kind === "id" && !/^\s*[0-9a-f]{1,16}\s*$/i.test(draft.lease.text)
    ) return complain(texts.edit.leaseIdBad);
    const [changes, lease] = [reviewOf(draft, bytes), plannedLease(draft)];
    // A lease that is yet to be granted has no ID to put into a command.
    const tools = lease !== null && toolsOf(planned(lease));
    dialog = ask(() => m(Dialog, {
      title: texts.edit.reviewTitle, size: "wide", onclose: dismiss,
      foot: [m("button", { onclick: dismiss }, texts.back), m("button.main", {
        onclick: commit, disabled: busy, oncreate: ({ dom }) => dom.focus(),
      }, texts.edit.save)],
    }, [
      m("code", draft.base ? show(draft.base.key) : draft.name),
      changes(), tools && m(Command, { tools }),
    ]));
  };

  /**
   * Somebody was quicker: what they wrote joins what is written here.
   * @param {KeyValue | null} theirs
   * @param {string} key
   */
  const settle = (theirs, key) => {
    if (!draft.base) {
      dialog = ask(() => m(Dialog, {
        title: texts.edit.exists, size: "small", onclose: dismiss,
        foot: [
          m("button", { onclick: dismiss }, texts.back),
          m("button.main", { onclick: () => leave(key) }, texts.edit.open),
        ],
      }, m("code", show(key))));
      return;
    }
    if (!theirs) {
      ask(() => m(Dialog, {
        title: texts.edit.deleted, size: "small", onclose: dismiss, foot: [m(
          "button", { onclick: dismiss }, texts.back,
        ), m("button.main", {
          onclick: () => {
            draft.base = { .../** @type {KeyValue} */ (draft.base), mod: 0, lease: "0" };
            if (draft.lease.kind === "keep") draft.lease.kind = "none";
            dismiss();
            review();
          },
        }, texts.edit.recreate)],
      }, m("code", show(key))));
      return;
    }
    const base = draft.base;
    const { hunks, result } = mergeValues([base.value, value() ?? "", theirs.value], draft.form);
    /** @type {("mine" | "theirs" | "both")[]} */
    const choices = [];
    const take = () => {
      // A lease that the user did not change follows the other client's write.
      if (draft.lease.kind === (base.lease === "0" ? "none" : "keep")) draft.lease.kind = theirs.lease === "0" ? "none" : "keep";
      Object.assign(draft, result(choices), { base: theirs });
      change();
      dismiss();
      review();
    };
    ask(() => m(Dialog, {
      title: texts.edit.conflictTitle, size: "wide", onclose: dismiss,
      foot: [
        m("button", { onclick: dismiss }, texts.back),
        m("button.main", { onclick: take }, texts.edit.takeMerged),
      ],
    }, [m("p", texts.edit.conflict(theirs.mod)), m(Clashes, { hunks, choices })]));
  };

  return {
    oncreate: () => {
      unbind = bind(
        {
          "Control+s": () => (document.querySelector("dialog[open]") ? commit() : review()), Escape: () => {},
        },
      );
    },
    onremove: () => unbind(),
    view: ({ attrs }) => {
      const problem = draft.base && attrs.base?.mod > draft.base.mod ? texts.edit.newer : !possibleForms(draft).length ? texts.edit.broken[draft.form]
        : draft.form === "text" && attrs.base && formOf(attrs.base.value) === "json" && !isJson(draft.text) ? texts.edit.broken.json : "";
      return m(".editor", [
        !draft.base && m(".bar", m("label.row.gap", [m("span.dim", texts.edit.key), m("input.gap.mono", {
          value: draft.name, spellcheck: false, oncreate: ({ dom }) => {
            dom.focus();
            dom.setSelectionRange(draft.name.length, draft.name.length);
          },
          oninput: (/** @type {any} */ event) => {
            draft.name = event.target.value;
            change();
          },
        })])),
        old && m(".bar", [m("span.dim", texts.edit.draft), m(".gap"), m("button.plain", {
          onclick: () => leave(attrs.base?.key ?? null),
        }, texts.edit.discard)]),
        m(Editor, {
          text: draft.text, plain: draft.form !== "text", label: texts.edit.value, focus: !!draft.base,
          oninput: (/** @type {string} */ text) => {
            draft.text = text;
            change();
          },
        }),
        m(".options", [
          m(Forms, { draft, change }), m(Lease, { draft, change }),
          problem && m("span.warn", { role: "status" }, problem), m(".gap"),
          draft.form === "text" && m(Layout, { draft, change }),
          m("button", { onclick: () => leave(attrs.base?.key ?? null) }, texts.edit.cancel),
          m("button.main", { onclick: review, title: "Ctrl+S" }, texts.edit.review),
        ]),
      ]);
    },
  };
}

/**
 * Puts back what a save replaced, unless it has changed again.
 * @param {KeyValue} before
 * @param {number} rev
 */
async function undo(before, rev) {
  try {
    const answer = await write(save(before.key, before.value, before.lease, rev));
    if (answer.done) tell(texts.edit.saved(answer.rev));
    else complain(texts.move.changed);
  } catch (error) {
    complain(error);
  }
}

/** The view of JSON, which changes no bytes, and the two buttons that do. attrs: draft, change() */
const Layout = {
  view: ({ attrs: { draft, change } }) => {
    const valid = canFormat(draft.text);
    const set = (/** @type {string} */ text, /** @type {string | undefined} */ layout) => {
      Object.assign(draft, { text, layout });
      change();
    };
    return (valid || draft.layout !== undefined) && m(".row", [
      m("label.row", { title: texts.edit.formattedAbout }, [m("input[type=checkbox]", {
        checked: draft.layout !== undefined,
        onchange: () => (draft.layout === undefined ? set(format(draft.text), draft.text) : set(storedText(draft), undefined)),
      }), texts.edit.formatted]),
      m("button", { title: texts.edit.formatAbout, disabled: !valid, onclick: () => set(format(draft.text), undefined) }, texts.edit.format),
      m("button", { title: texts.edit.tightAbout, disabled: !valid, onclick: () => set(tighten(draft.text), undefined) }, texts.edit.tight),
    ]);
  },
};

const Forms = {
  view: ({ attrs: { draft, change } }) => {
    const possible = possibleForms(draft);
    return m(".tabs[role=tablist]", (possible.length ? possible : [draft.form]).map((form) => m("button[role=tab]", {
      "aria-selected": String(form === draft.form),
      onclick: () => {
        if (form === draft.form) return;
        Object.assign(draft, display(bytesOf(draft) ?? "", form));
        change();
      },
    }, texts.value.forms[form])));
  },
};
