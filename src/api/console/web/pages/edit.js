// The parts of editing that other pages use: stored drafts, the lease field, and the component
// that loads the form. The form and its diff code are not part of the first page load.
import m from "mithril";
import { later } from "../core/once.js";
import { request } from "../model/change.js";
import { tighten } from "../model/json.js";
import { texts } from "../texts.js";

/** @typedef {import("../core/api.js").KeyValue} KeyValue */
/**
 * @typedef {import("../model/draft.js").Edited & {name: string, lease: import("../model/write.js").LeaseChoice,
 *   base: KeyValue | null}} Draft
 */

const DRAFT = "chorad.draft.";
const slot = (/** @type {string} */ key) => DRAFT + btoa(key);

export const hasDrafts = () => Object.keys(sessionStorage).some((name) => name.startsWith(DRAFT));

/** @param {string} key "" for one that is to be created @returns {Draft | null} */
export function kept(key) {
  try {
    const draft = JSON.parse(sessionStorage.getItem(slot(key)) ?? "null");
    // Version 0.1.0 marked a draft that is saved on one line with `tight`.
    return draft?.tight && draft.form === "text" ? { ...draft, tight: false, layout: tighten(draft.text) } : draft;
  } catch {
    return null;
  }
}
export const forget = (/** @type {string} */ key) => sessionStorage.removeItem(slot(key));

/** @param {string} key @param {Draft} draft */
export function keep(key, draft) {
  try {
    sessionStorage.setItem(slot(key), JSON.stringify(draft));
  } catch { /* the browser's 5 MB are full: the draft lives as long as the page */ }
}

const form = later(() => import("./editform.js"), m.redraw);

/** attrs: base (null to create), folder, ondone(key | null) */
export const Edit = {
  view: ({ attrs }) => {
    const Form = form()?.EditForm;
    return Form ? m(Form, attrs) : m(".empty.dim", texts.loading);
  },
};

/**
 * What reads the keys where a change isn't made is the page's own.
 * @param {import("../model/change.js").Change} change
 */
export const toolsOf = (change) => ({ txn: { ...request(change), failure: [] } });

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
