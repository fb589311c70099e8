// Builders of a range and of a transaction. They write the line for Query, and show the
// same request in the words of other tools.
import m from "mithril";
import { prefixEnd, read, toBase64 } from "../core/bytes.js";
import { shellWord } from "../model/change.js";
import { fromHex } from "../model/kv.js";
import { FIELDS, TARGETS, getWords, txnLine } from "../model/tools.js";
import { digits } from "../model/units.js";
import { Command } from "../parts/command.js";
import { Dialog, ask, dismiss } from "../parts/dialog.js";
import { icon } from "../parts/icon.js";
import { texts } from "../texts.js";

const t = texts.build;
/** @typedef {Record<string, any>} Values what the fields of a row have in them */

/** @param {Values} values @param {string} name @param {string} label @param {Record<string, unknown>} [more] */
const input = (values, name, label, more = {}) => m("input", {
  "aria-label": label, placeholder: label, title: label, value: values[name] ?? "", spellcheck: false,
  autocomplete: "off", oninput: (/** @type {any} */ event) => { values[name] = event.target.value; }, ...more,
});
/** @param {Values} values @param {string} name @param {string} label @param {Record<string, string>} options */
const select = (values, name, label, options) => m("select", {
  "aria-label": label, title: label, onchange: (/** @type {any} */ event) => { values[name] = event.target.value; },
}, Object.entries(options).map(([value, text]) => (
  m("option", { value, selected: value === (values[name] ?? "") }, text)
)));
/** @param {Values} values @param {string} name @param {string} label */
const check = (values, name, label) => m("label.row", [m("input[type=checkbox]", {
  checked: !!values[name], onchange: (/** @type {any} */ event) => { values[name] = event.target.checked; },
}), label]);
const mono = { class: "mono gap" };

/**
 * A number, or what isn't there.
 * @param {string | undefined} text
 */
function number(text = "") {
  if (text.trim() && !digits(text)) throw new Error(t.number(text));
  return digits(text) || undefined;
}

/**
 * A key and how far from it.
 * @param {Values} values
 */
const span = (values) => [
  input(values, "key", t.key, mono), select(values, "span", t.span, t.spans),
  values.span === "to" && input(values, "end", t.end, mono),
];
/** @param {Values} values */
function spanOf({ key = "", span: far, end = "" }) {
  if (!key && !far) throw new Error(texts.edit.needKey);
  const from = read(key);
  const ends = { prefix: from ? prefixEnd(from) : "\0", from: "\0", to: read(end) };
  return { key: toBase64(from || (far ? "\0" : "")), range_end: far ? toBase64(ends[far]) : undefined };
}

/**
 * A dialog that shows what has been built so far, and hands over its line.
 * @param {string} title
 * @param {() => any} fields
 * @param {() => {line: string, tools: any}} build throws what is wrong
 * @param {(line: string) => void} online
 */
const askToBuild = (title, fields, build, online) => ask(() => {
  /** @type {ReturnType<typeof build> | undefined} */
  let built;
  let fault = "";
  try {
    built = build();
  } catch (error) {
    fault = texts.explain(error);
  }
  return m(Dialog, { title, size: "wide", onclose: dismiss, foot: [
    m("button", { onclick: dismiss }, texts.cancel),
    m("button.main", { disabled: !built, onclick: () => {
      dismiss();
      if (built) online(built.line);
    } }, t.take),
  ] }, [fields(), built ? m(Command, { tools: built.tools }) : m("p.warn[role=status]", fault)]);
});

/** @param {(line: string) => void} online */
export function buildRange(online) {
  /** @type {Values} */
  const of = { span: "prefix" };
  const build = () => {
    const body = {
      ...spanOf(of), revision: number(of.revision), limit: number(of.limit), sort_target: of.target || undefined,
      sort_order: of.order || undefined, serializable: of.serializable || undefined,
      keys_only: of.only === "keys" || undefined, count_only: of.only === "count" || undefined,
      min_mod_revision: number(of.minMod), max_mod_revision: number(of.maxMod),
      min_create_revision: number(of.minCreate), max_create_revision: number(of.maxCreate),
    };
    return { line: getWords(body, shellWord), tools: { range: body } };
  };
  const short = { size: 10, inputmode: "numeric" };
  const [from, to] = [{ ...short, placeholder: t.from }, { ...short, placeholder: t.to }];
  const targets = Object.fromEntries(Object.values(TARGETS).map((name) => [name, t.targets[name]]));
  askToBuild(t.range, () => m(".fields", [
    m(".row.wrap", span(of)),
    m(".row.wrap", [
      select(of, "only", t.only, t.onlys), input(of, "limit", t.limit, short), input(of, "revision", t.revision, short),
      select(of, "target", t.sort, { "": t.unsorted, ...targets }), select(of, "order", t.order, t.orders),
    ]),
    m(".row.wrap", [
      m("span.dim", t.changed), input(of, "minMod", t.changedFrom, from), input(of, "maxMod", t.changedTo, to),
      m("span.dim", t.created), input(of, "minCreate", t.createdFrom, from), input(of, "maxCreate", t.createdTo, to),
    ]),
    check(of, "serializable", t.serializable),
  ]), build, online);
}

// Transactions

/** @param {Values} one */
function compareOf(one) {
  const value = one.target === "VALUE" ? toBase64(read(one.value ?? ""))
    : one.target === "LEASE" ? fromHex(one.value || "0") : number(one.value) ?? "0";
  return { target: one.target, result: one.is, ...spanOf(one), [FIELDS[one.target]]: value };
}

/** @param {Values} one */
function operationOf(one) {
  if (one.kind === "get") {
    const [limit, revision] = [number(one.limit), number(one.revision)];
    return { request_range: { ...spanOf(one), limit, revision, keys_only: one.keysOnly || undefined } };
  }
  const prev_kv = one.before || undefined;
  if (one.kind === "del") return { request_delete_range: { ...spanOf(one), prev_kv } };
  return { request_put: {
    key: spanOf({ key: one.key }).key, value: one.keepValue ? undefined : toBase64(read(one.value ?? "")), prev_kv,
    lease: one.lease && !one.keepLease ? fromHex(one.lease) : undefined,
    ignore_value: one.keepValue || undefined, ignore_lease: one.keepLease || undefined,
  } };
}

/** @param {Values} one */
const compareFields = (one) => [
  select(one, "target", t.what, t.compared), span(one), select(one, "is", t.is, t.signs),
  input(one, "value", t.value, mono),
];
/** @param {Values} one */
const operationFields = (one) => [
  select(one, "kind", t.what, { put: "put", get: "get", del: "del" }),
  one.kind === "put" ? [
    input(one, "key", t.key, mono), !one.keepValue && input(one, "value", t.value, mono),
    !one.keepLease && input(one, "lease", t.lease, { size: 14, class: "mono" }),
    check(one, "keepValue", t.keepValue), check(one, "keepLease", t.keepLease),
  ] : span(one),
  one.kind === "get" ? [
    input(one, "limit", t.limit, { size: 6 }), input(one, "revision", t.revision, { size: 8 }),
    check(one, "keysOnly", t.onlys.keys),
  ] : check(one, "before", t.before),
];

/**
 * Rows that can be added and taken away.
 * @param {string} title @param {Values[]} rows @param {() => Values} made @param {(one: Values) => any} fields
 */
const list = (title, rows, made, fields) => m("fieldset", [
  m("legend", title),
  rows.map((one, i) => m(".row.wrap", [fields(one), m("button.plain", {
    "aria-label": t.remove, title: t.remove, onclick: () => rows.splice(i, 1),
  }, icon("close", 14))])),
  m("button", { "aria-label": `${t.add}: ${title}`, onclick: () => rows.push(made()) }, [icon("plus", 12), t.add]),
]);

/** @param {(line: string) => void} online */
export function buildTxn(online) {
  const compare = () => ({ target: "MOD", is: "EQUAL" });
  const operation = (/** @type {string} */ kind) => () => ({ kind });
  /** @type {Values[][]} */
  const [compares, then, or] = [[compare()], [{ kind: "put" }], []];
  const build = () => {
    const body = { compare: compares.map(compareOf), success: then.map(operationOf), failure: or.map(operationOf) };
    return { line: txnLine(body), tools: { txn: body } };
  };
  askToBuild(t.txn, () => m(".fields", [
    list(t.when, compares, compare, compareFields), list(t.then, then, operation("put"), operationFields),
    list(t.or, or, operation("get"), operationFields),
  ]), build, online);
}
