// The body of the review dialog: everything that a save changes, in the value and in the lease.
import m from "mithril";
import { toText } from "../core/bytes.js";
import { display } from "../model/draft.js";
import { isJson } from "../model/json.js";
import { parseValue } from "../model/jsontree.js";
import { id } from "../model/units.js";
import { toEdit } from "../model/value.js";
import { Diff } from "./diff.js";
import { texts } from "../texts.js";

/** @typedef {import("../pages/edit.js").Draft} Draft */

const t = texts.edit;

/**
 * The ID of the lease that the key would have, or null for a lease that is yet to be granted.
 * @param {Draft} draft
 */
export function plannedLease({ lease: { kind, text }, base }) {
  if (kind === "id") return String(BigInt("0x" + text.trim()));
  return kind === "ttl" ? null : kind === "keep" ? base?.lease ?? "0" : "0";
}

/** @param {Draft} draft */
function leaseChange(draft) {
  const [before, after] = [draft.base?.lease ?? "0", plannedLease(draft)];
  const name = (/** @type {string} */ lease) => (lease === "0" ? texts.none : id(lease));
  if (before === after) return "";
  const change = t.leaseChange(name(before), after === null ? t.newLease(draft.lease.text.trim()) : name(after));
  return `${change} ${after === "0" ? t.permanent : t.expires}`;
}

/**
 * Computes the review once, and returns its view.
 * @param {Draft} draft @param {import("../core/bytes.js").Bytes} value to be saved
 */
export function reviewOf(draft, value) {
  const stored = draft.base?.mod ? draft.base.value : undefined;
  const text = toText(value) ?? "";
  const breaksJson = isJson(toText(stored ?? "") ?? "") && !isJson(text) && !parseValue(text);
  const lease = leaseChange(draft);
  // Invalid JSON has no fields to compare, so its lines are compared as the editor shows them.
  const [before, after] = breaksJson && draft.layout !== undefined ? [display(stored ?? "", "text").text, draft.text]
    : [stored ?? "", value].map((bytes) => toEdit(bytes, toText(stored ?? "") === null && draft.form === "text" ? "hex" : draft.form));
  const same = stored === undefined ? t.emptyValue : lease ? t.sameValue : t.same;
  return () => [
    lease && m("p.warn[role=alert]", lease),
    breaksJson && m("p.warn[role=alert]", t.becomesInvalid),
    m(Diff, { before, after, same }),
  ];
}
