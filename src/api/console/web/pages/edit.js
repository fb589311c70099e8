// A key being created or changed: text, lease, review, and the merge when somebody
// else was quicker. The draft is kept until it is saved or thrown away.
import m from "mithril";
import { read, show, toText } from "../core/bytes.js";
import { bind } from "../core/shortcuts.js";
import { format, isJson, isTight, spread, tighten } from "../model/json.js";
import { merge, merged } from "../model/merge.js";
import { request, save } from "../model/change.js";
import { editForm, formOf, fromEdit, toEdit } from "../model/value.js";
import { leaseOf, write } from "../model/write.js";
import { Command } from "../parts/command.js";
import { Clashes, Diff } from "../parts/diff.js";
import { Dialog, ask, dismiss } from "../parts/dialog.js";
import { Editor } from "../parts/editor.js";
import { complain, tell } from "../parts/notice.js";
import { texts } from "../texts.js";

/** @typedef {import("../core/api.js").KeyValue} KeyValue */
/**
 * @typedef {{name: string, text: string, form: import("../model/value.js").Form, tight: boolean, lease: import("../model/write.js").LeaseChoice,
 *   base: KeyValue | null}} Draft
 */

const EDITED = /** @type {const} */ (["text", "hex", "base64"]);
const slot = (/** @type {string} */ key) => "chorad.draft." + btoa(key);

/** @param {string} key "" for one that is to be created @returns {Draft | null} */
export function kept(key) {
  try {
    return JSON.parse(sessionStorage.getItem(slot(key)) ?? "null");
  } catch {
    return null;
  }
}
const forget = (/** @type {string} */ key) => sessionStorage.removeItem(slot(key));

/** @param {string} key @param {Draft} draft */
function keep(key, draft) {
  try {
    sessionStorage.setItem(slot(key), JSON.stringify(draft));
  } catch { /* the browser's 5 MB are full: the draft lives as long as the page */ }
}

/** @param {KeyValue | null} base @param {string} folder @returns {Draft} */
function begin(base, folder) {
  const form = base ? editForm(base.value) : "text";
  const text = base ? toEdit(base.value, form) : "";
  const tight = form === "text" && isTight(text);
  return {
    name: base ? show(base.key) : show(folder), text: tight ? format(text) : text,
    form, tight, base,
    lease: { kind: base && base.lease !== "0" ? "keep" : "none", text: "" },
  };
}

/** @type {{text: string, form: string, tight: boolean, is: string | null}} */
let last = { text: "", form: "", tight: false, is: "" };

/**
 * What would be saved; null where hex or base64 is broken. JSON that was on one line goes
 * back to one.
 * @param {Draft} draft
 */
function bytesOf({ text, form, tight }) {
  if (last.text === text && last.form === form && last.tight === tight) return last.is;
  last = { text, form, tight, is: null };
  try {
    last.is = fromEdit(tight && isJson(text) ? tighten(text) : text, form);
  } catch { /* stays null */ }
  return last.is;
}

/** attrs: base (null to create), folder, ondone(key | null) */
export function Edit({ attrs: first }) {
  const id = first.base?.key ?? "";
  const old = kept(id);
  let draft = old ?? begin(first.base, first.folder);
  let busy = false;
  let unbind = () => {};

  const change = () => keep(id, draft);
  const value = () => bytesOf(draft);
  const planned = (/** @type {string} */ lease) => save(
    draft.base?.key ?? read(draft.name), value() ?? "", lease, draft.base?.mod ?? 0,
  );
  const leave = (/** @type {string | null} */ key) => {
    forget(id);
    dismiss();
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
    if (value() === null) return complain(texts.edit.broken[draft.form]);
    if (
      draft.lease.kind === "ttl" && !/^\s*[1-9]\d*\s*$/.test(draft.lease.text)
    ) return complain(texts.edit.leaseBad);
    if (
      draft.lease.kind === "id" && !/^\s*[0-9a-f]{1,16}\s*$/i.test(draft.lease.text)
    ) return complain("requested lease not found");
    ask(() => m(Dialog, {
      title: texts.edit.reviewTitle, size: "wide", onclose: dismiss,
      foot: [m("button", { onclick: dismiss }, texts.back), m("button.main", {
        onclick: commit, disabled: busy, oncreate: ({ dom }) => dom.focus(),
      }, texts.edit.save)],
    }, [
      m("code", draft.base ? show(draft.base.key) : draft.name),
      m(Diff, {
        before: draft.base ? toEdit(draft.base.value, draft.form) : "",
        after: toEdit(value() ?? "", draft.form),
      }),
      m(Command, { tools: toolsOf(planned(draft.base?.lease ?? "0")) }),
    ]));
  };

  /**
   * Somebody was quicker: what they wrote joins what is written here.
   * @param {KeyValue | null} theirs
   * @param {string} key
   */
  const settle = (theirs, key) => {
    if (!draft.base) {
      ask(() => m(Dialog, {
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
    const { texts: sides, back } = spread([
      toEdit(draft.base.value, draft.form), toEdit(value() ?? "", draft.form),
      toEdit(theirs.value, draft.form),
    ]);
    const hunks = merge(sides[0], sides[1], sides[2]);
    /** @type {("mine" | "theirs" | "both")[]} */
    const choices = [];
    const take = () => {
      const text = back(merged(hunks, choices));
      draft.text = draft.tight ? format(text) : text;
      draft.base = theirs;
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
      const problem = draft.base && attrs.base?.mod > draft.base.mod ? texts.edit.newer : value() === null ? texts.edit.broken[draft.form]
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
          isJson(draft.text) && m("label.row", { title: texts.edit.tightAbout }, [m("input[type=checkbox]", {
            checked: draft.tight, onchange: () => { draft.tight = !draft.tight; change(); },
          }), texts.edit.tight]),
          isJson(draft.text) && m(
            "button", { onclick: () => { draft.text = format(draft.text); change(); } }, texts.edit.format,
          ),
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

/**
 * What reads the keys where a change isn't made is the page's own.
 * @param {import("../model/change.js").Change} change
 */
export const toolsOf = (change) => ({ txn: { ...request(change), failure: [] } });

const Forms = {
  view: ({ attrs: { draft, change } }) => {
    const now = bytesOf(draft);
    const possible = now === null ? [draft.form] : EDITED.filter((form) => form !== "text" || toText(now) !== null);
    return m(".tabs[role=tablist]", possible.map((form) => m("button[role=tab]", {
      "aria-selected": String(form === draft.form),
      onclick: () => {
        if (now === null || form === draft.form) return;
        const text = toEdit(now, form);
        [draft.text, draft.form] = [draft.tight && form === "text" ? format(text) : text, form];
        change();
      },
    }, texts.value.forms[form])));
  },
};

/** attrs: draft (lease, base), change() */
export const Lease = {
  view: ({ attrs: { draft, change } }) => {
    const { lease } = draft;
    const kinds = ["none", ...(draft.base && draft.base.lease !== "0" ? ["keep"] : []), "ttl", "id"];
    return m(".row", [
      m("select", {
        "aria-label": texts.edit.lease, value: lease.kind,
        onchange: (/** @type {any} */ event) => {
          draft.lease = { kind: event.target.value, text: event.target.value === "ttl" ? "60" : "" };
          change();
        },
      }, kinds.map(
        (kind) => m("option", { value: kind, selected: kind === lease.kind }, texts.edit.leases[kind]),
      )),
      (lease.kind === "ttl" || lease.kind === "id") && m("input", {
        value: lease.text, size: lease.kind === "ttl" ? 6 : 18, "aria-label": texts.edit.leases[lease.kind],
        oninput: (/** @type {any} */ event) => {
          lease.text = event.target.value;
          change();
        },
      }),
      lease.kind === "ttl" && m("span.dim", texts.edit.seconds),
    ]);
  },
};
