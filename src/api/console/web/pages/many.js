// What is done to many keys at a time: moved, copied, put under a lease, exported.
import m from "mithril";
import { own } from "../core/api.js";
import { glimpse, named, read, show } from "../core/bytes.js";
import { save, saveBlob } from "../core/save.js";
import { below, exported, leased, renamed, renew } from "../model/bring.js";
import { writeMany } from "../model/many.js";
import { leaseOf } from "../model/write.js";
import { day } from "../model/units.js";
import { Dialog, ask, dismiss } from "../parts/dialog.js";
import { complain, tell } from "../parts/notice.js";
import { prefixFields } from "../parts/prefixes.js";
import { Progress } from "../parts/progress.js";
import { Typed } from "../parts/typed.js";
import { after } from "./acts.js";
import { Lease } from "./edit.js";
import { texts } from "../texts.js";

/** @typedef {import("../model/bring.js").Row} Row */
/** @typedef {import("../model/many.js").Part} Part */

const SHOWN = 200; // names in a list
const t = texts.many;

/** @param {any[]} lines */
const list = (lines) => m(".diff.names", [
  lines.slice(0, SHOWN).map((line) => m("div", m("span", line))), lines.length > SHOWN && m(".skipped", "…"),
]);

/**
 * A dialog that does something to keys. Those that somebody changed meanwhile are listed,
 * and can be tried again as they are then.
 * @param {{title: (n: number) => string, go: string, rows: Row[], ready: () => boolean, inside: (rows: Row[]) => any,
 *   parts: (rows: Row[], signal: AbortSignal) => Promise<Iterable<Part> | AsyncIterable<Part>>}} options
 */
function askMany({ title, go, rows, ready, inside, parts }) {
  let [left, typed, fault] = [rows, new Typed(rows.length), ""];
  /** @type {string[]} */
  let changed = [];
  /** @type {AbortController | null} */
  let running = null;
  const done = new Set();

  const can = () => !running && ready() && typed.right;
  const run = async () => {
    if (!can()) return;
    const control = running = new AbortController();
    try {
      if (changed.length) left = await renew(left);
      [changed, fault] = [[], ""];
      await writeMany(await parts(left, control.signal), control.signal, (keys, not) => {
        for (const key of keys) done.add(key);
        changed.push(...not);
        m.redraw();
      });
    } catch (error) {
      if (!control.signal.aborted) fault = texts.explain(error);
    }
    running = null;
    left = left.filter((row) => !done.has(row.key));
    if (!left.length) {
      dialog.close();
      tell(t.done(done.size));
    }
    after.change();
    m.redraw();
  };
  const close = () => {
    running?.abort();
    dismiss();
  };
  const dialog = ask(() => m(Dialog, {
    title: title(rows.length), onclose: close, foot: [
      m("button", { onclick: close }, texts.cancel),
      m("button.main", { disabled: !can(), onclick: run }, done.size || changed.length ? texts.retry : go),
    ],
  }, [
    !done.size && !changed.length && inside(left), !done.size && typed.field(run, false),
    (running || done.size > 0) && m(Progress, {
      done: done.size, of: rows.length, text: t.progress(done.size, rows.length),
    }),
    changed.length > 0 && [m("p.warn[role=alert]", t.changed(changed.length)), list(changed.map(show))],
    fault && m("p.fault[role=alert]", fault),
  ]));
}

/**
 * What all names begin with, up to a separator.
 * @param {Row[]} rows
 */
function common(rows) {
  let [{ key: found }] = rows;
  for (const { key } of rows) while (!key.startsWith(found)) found = found.slice(0, -1);
  return found.slice(0, found.lastIndexOf("/") + 1);
}

/** @param {Row[]} rows @param {boolean} keep the old ones stay @param {string} [prefix] */
export function moveMany(rows, keep, prefix = common(rows)) {
  const names = { from: show(prefix), to: show(prefix), strip: false };
  const rename = (/** @type {string} */ key) => read(names.to) + key.slice(read(names.from).length);
  const problem = () => {
    const from = read(names.from);
    const other = rows.find(({ key }) => !key.startsWith(from));
    if (other) return t.otherPrefix(show(other.key));
    if (names.to || !from) return "";
    return !names.strip ? t.needDestination : rows.some(({ key }) => key === from) ? t.emptyName(names.from) : "";
  };
  askMany({
    rows, go: keep ? texts.copy : t.move, title: keep ? t.copyTitle : t.moveTitle,
    ready: () => read(names.from) !== read(names.to) && !problem(),
    parts: async (left, signal) => renamed(left, rename, keep, signal),
    inside: (left) => [
      prefixFields(names, { focus: true }),
      problem() ? m("p.warn[role=status]", problem())
        : list(left.slice(0, SHOWN + 1).map(({ key }) => `${show(key)} → ${show(rename(key))}`)),
      m("p.dim", t.exact),
    ],
  });
}

/** @param {Row[]} rows */
export function leaseMany(rows) {
  /** @type {{base: null, lease: import("../model/write.js").LeaseChoice}} */
  const draft = { base: null, lease: { kind: "ttl", text: "60" } };
  // Granted once for what was chosen, also for those that are tried again.
  let given = { choice: "", id: "" };
  askMany({
    rows, go: texts.edit.save, title: t.leaseTitle,
    ready: () => ({
      none: /^/, keep: /^/, ttl: /^\s*[1-9]\d*\s*$/, id: /^\s*[0-9a-f]+\s*$/i,
    }[draft.lease.kind].test(draft.lease.text)),
    parts: async (left) => {
      const choice = JSON.stringify(draft.lease);
      if (choice !== given.choice) given = { choice, id: await leaseOf(draft.lease, "0") };
      return leased(left, given.id);
    },
    inside: (left) => [
      m(Lease, { draft, change: () => {} }),
      list(left.map(({ key }) => show(key))),
      m("p.dim", [draft.lease.kind === "none" ? t.leaseNone : t.leaseAbout, " ", t.exact]),
    ],
  });
}

/** @param {string} prefix */
export async function moveFolder(prefix) {
  try {
    const rows = await below(prefix);
    if (rows.length) moveMany(rows, false, prefix);
    else tell(texts.remove.none);
  } catch (error) {
    complain(error);
  }
}

const NAME_MAX = 50; // characters, of up to 4 bytes each

/** Only letters and digits of the prefix reach the file system. @param {string} prefix */
function exportName(prefix, suffix = "") {
  const words = glimpse(prefix).match(/[\p{L}\p{M}\p{N}]+/gu) ?? ["keys"];
  return `${[...words.join("-")].slice(0, NAME_MAX).join("")}${suffix}-${day(new Date())}.ndjson`;
}

/** @param {string} prefix @param {number} rev */
export async function exportFolder(prefix, rev) {
  try {
    const got = await own("ticket", { what: "keys", ...named("prefix", prefix), rev, unnamed: true });
    if (got) save("/console/v1/export?ticket=" + got.ticket, exportName(prefix));
    else complain(texts.lacks);
  } catch (error) {
    complain(error);
  }
}

/** @param {Row[]} rows @param {string} prefix @param {number} rev */
export async function exportMany(rows, prefix, rev) {
  try {
    saveBlob(await exported(rows, rev), exportName(prefix, "-selected"));
  } catch (error) {
    complain(error);
  }
}
