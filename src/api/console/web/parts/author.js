// Draws when and by whom a change was made, and explains what is not known.
import m from "mithril";
import { session } from "../core/session.js";
import { clock, id } from "../model/units.js";
import { texts } from "../texts.js";
import { authorTexts } from "../texts_changes.js";

/** @typedef {import("../model/authors.js").Authors} Authors */
/**
 * `time` is the approximate one, which needs no audit log.
 * @typedef {{mod: number, time?: number}} Change
 */

const t = authorTexts;

/** @param {Authors} authors @param {Change} change */
export function timeCell(authors, { mod, time }) {
  const exact = authors.records.get(mod)?.time;
  if (exact) return m("span.time.dim", { title: new Date(exact).toISOString() }, clock(exact));
  return m("span.time.dim", { title: time ? t.approximate : t.noTime }, time ? clock(time) : "–");
}

/** @param {{user: string, address: string}} record */
export function originCells({ user, address }) {
  return [user, address].map((text) => (text ? m("span.cut", { title: text }, m("bdi", text)) : m("span.none.dim", "–")));
}

/** The user and the address. @param {Authors} authors @param {Change} change */
export function authorCells(authors, { mod }) {
  const record = authors.records.get(mod);
  const unknown = !session.root || authors.isOff ? "" : record === null ? t.noRecord : "…";
  if (!record) return [m("span.cut.dim", unknown), m("span")];
  return originCells(record);
}

/**
 * How a key was deleted. The store alone cannot tell a delete from the end of a lease.
 * @param {Authors} authors @param {Change} change
 */
export function deletion(authors, { mod }) {
  const method = authors.records.get(mod)?.method;
  if (method === undefined) return t.deletedOrExpired;
  return method === "LeaseExpiry" ? t.expired : method === "LeaseRevoke" ? t.revoked : t.deleted;
}

/** @param {Authors} authors */
function notesOf(authors) {
  if (!session.root) return [t.needsRoot];
  if (authors.isOff) return [t.off];
  const notes = authors.members.map(({ name, id: member, error, gaps }) => {
    if (error) return m("span.warn", t.memberMissing(name || id(member), error));
    return gaps && authors.lacksRecord && t.gaps(name || id(member));
  });
  const hasPending = !authors.isSearching && authors.pending.length > 0;
  return [
    ...notes,
    authors.lacksRecord && t.noRecordAbout,
    Boolean(authors.failure) && m("span.warn", t.failed(texts.explain(authors.failure))),
    hasPending && m("button", { onclick: () => authors.find() }, t.findMore),
  ].filter(Boolean);
}

/** Says why users and addresses are missing, if any are. @param {Authors} authors */
export function authorNotes(authors) {
  const notes = notesOf(authors);
  return notes.length > 0 && m(".foot.notes", notes.map((note) => m("span", note)));
}
