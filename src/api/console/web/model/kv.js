// etcdctl's commands on keys: the request that each stands for, and what it prints.
import { call, keyValue, open } from "../core/api.js";
import { fromText, prefixEnd, show, toBase64, toText } from "../core/bytes.js";
import { eachLine } from "../core/live.js";
import { TARGETS } from "./tools.js";
import { digits } from "./units.js";
import { choice, parse, unescape } from "./words.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/** @typedef {import("./words.js").Arguments} Arguments */
/** @typedef {import("./commands.js").Cell} Cell */
/** @typedef {import("./commands.js").Output} Output */

const MOST = 2000; // keys that a line shows without a --limit
export const RANGE = ["prefix", "from-key"];
export const FLAGS = {
  get: [
    ...RANGE, "keys-only", "count-only", "print-value-only", "limit=", "rev=", "sort-by=", "order=",
    "consistency=", "min-mod-rev=", "max-mod-rev=", "min-create-rev=", "max-create-rev=",
  ],
  put: ["lease=", "prev-kv", "ignore-value", "ignore-lease"],
  del: [...RANGE, "range", "prev-kv"],
};

/** @param {Bytes} bytes */
export const line = (bytes) => toText(bytes) ?? show(bytes);

/**
 * Ids are typed in hex.
 * @param {Bytes} text
 */
export const fromHex = (text) => {
  if (!/^[0-9a-f]{1,16}$/i.test(text)) throw new Error(`bad ID "${show(text)}": expected a hexadecimal number`);
  return String(BigInt("0x" + text));
};

/**
 * The range that a command names by its values and flags.
 * @param {Arguments} given
 */
export function rangeOf({ values: [key = "", end, ...rest], flags }) {
  if (rest.length > 0) throw new Error("too many arguments: a range has a key and at most one end key");
  if ([end !== undefined, flags.prefix, flags["from-key"]].filter(Boolean).length > 1) {
    throw new Error("conflicting ranges: give only one of an end key, --prefix and --from-key");
  }
  if (flags.prefix) return { key: toBase64(key || "\0"), range_end: toBase64(key ? prefixEnd(key) : "\0") };
  if (flags["from-key"]) return { key: toBase64(key || "\0"), range_end: toBase64("\0") };
  return { key: toBase64(key), range_end: end === undefined ? undefined : toBase64(end) };
}

/** @param {Arguments} given */
export const getRequest = (given) => {
  const { flags } = given;
  return {
    ...rangeOf(given), limit: flags.limit, revision: flags.rev, keys_only: flags["keys-only"],
    count_only: flags["count-only"], serializable: choice(flags, "consistency", { l: undefined, s: true }),
    sort_order: choice(flags, "order", { ASCEND: "ASCEND", DESCEND: "DESCEND" }),
    sort_target: choice(flags, "sort-by", TARGETS),
    min_mod_revision: flags["min-mod-rev"], max_mod_revision: flags["max-mod-rev"],
    min_create_revision: flags["min-create-rev"], max_create_revision: flags["max-create-rev"],
  };
};

/** @param {Arguments} given */
const putRequest = ({ values: [key, value], flags }) => ({
  key: toBase64(key), value: value === undefined ? undefined : toBase64(value),
  lease: typeof flags.lease === "string" ? fromHex(flags.lease) : undefined,
  prev_kv: flags["prev-kv"], ignore_value: flags["ignore-value"], ignore_lease: flags["ignore-lease"],
});

/** @param {Arguments} given */
const delRequest = (given) => ({ ...rangeOf(given), prev_kv: given.flags["prev-kv"] });

// What is printed

/** @param {any} answer @param {Arguments["flags"]} [flags] @returns {Cell[][]} */
function gotRows(answer, flags = {}) {
  if (flags["count-only"]) return [[answer.count ?? "0"]];
  const kvs = (answer.kvs ?? []).map(keyValue);
  /** @type {Cell[][]} */
  const rows = [];
  for (const kv of kvs) {
    if (!flags["print-value-only"]) rows.push([{ key: kv.key }]);
    if (!flags["keys-only"]) rows.push([{ value: kv.value }]);
  }
  return rows;
}
const omission = (/** @type {any} */ answer) => (answer.more ? `… the first ${answer.kvs?.length ?? 0} of ${answer.count}` : undefined);
/** @param {any[]} kvs @returns {Cell[][]} */
const before = (kvs) => kvs.map(keyValue).flatMap((kv) => [[{ value: kv.key }], [{ value: kv.value }]]);
const previousRows = (/** @type {any} */ change) => before(change.prev_kv ? [change.prev_kv] : []);
const putRows = (/** @type {any} */ answer) => [["OK"], ...previousRows(answer)];
const delRows = (/** @type {any} */ answer) => [[answer.deleted ?? "0"], ...before(answer.prev_kvs ?? [])];

/** @param {Arguments} given @returns {Promise<Output>} */
export async function get(given) {
  const request = getRequest(given);
  const json = await call("/v3/kv/range", { ...request, limit: request.limit ?? String(MOST) });
  const values = given.flags["print-value-only"] && (json.kvs ?? []).map((/** @type {any} */ kv) => line(keyValue(kv).value));
  return { rows: gotRows(json, given.flags), json, values, omission: omission(json) };
}

/** @param {Arguments} given @returns {Promise<Output>} */
export async function put(given) {
  const json = await call("/v3/kv/put", putRequest(given));
  return { rows: putRows(json), json };
}

/** @param {Arguments} given @returns {Promise<Output>} */
export async function del(given) {
  const json = await call("/v3/kv/deleterange", delRequest(given));
  return { rows: delRows(json), json };
}

/**
 * Changes as `etcdctl watch` prints them.
 * @param {Arguments} given
 * @param {AbortSignal} signal
 * @param {(rows: Cell[][]) => void} onrows
 */
export async function watch(given, signal, onrows) {
  const { flags } = given;
  const answer = await open(
    "/v3/watch",
    { create_request: { ...rangeOf(given), start_revision: flags.rev, prev_kv: flags["prev-kv"] } }, signal,
  );
  await eachLine(answer, ({ result, error }) => {
    if (error) throw new Error(error.message);
    if (result.canceled) throw new Error(
      result.cancel_reason || `compacted revision ${result.compact_revision}`,
    );
    onrows((result.events ?? []).flatMap((/** @type {any} */ event) => {
      const kv = keyValue(event.kv);
      return [[event.type ?? "PUT"], ...previousRows(event), [{ key: kv.key }], [{ value: kv.value }]];
    }));
  });
}

// Transactions, as `etcdctl txn` reads them: compares, an empty line, what is done if all
// of them hold, an empty line, what is done if not.

const OPERATIONS = {
  get: { name: "request_range", request: getRequest, least: 1 },
  put: { name: "request_put", request: putRequest, least: 2 },
  del: { name: "request_delete_range", request: delRequest, least: 1 },
};
const RESULTS = { "=": "EQUAL", "!=": "NOT_EQUAL", "<": "LESS", ">": "GREATER" };
const COMPARED = {
  value: "value", val: "value", version: "version", ver: "version", create: "create_revision", c: "create_revision",
  mod: "mod_revision", m: "mod_revision", lease: "lease",
};
const STRING = '"((?:[^"\\\\]|\\\\.)*)"';
const COMPARE = new RegExp(`^(\\w+)\\(\\s*${STRING}(?:\\s*,\\s*${STRING})?\\s*\\)\\s*(!?=|<|>)\\s*${STRING}$`, "s");

/**
 * mod("key") = "7". A range, ("from", "to"), is this page's own: etcdctl has none.
 * @param {string} text
 */
function compareOf(text) {
  const [, target, key, end, is, value] = COMPARE.exec(text) ?? [];
  const field = COMPARED[target];
  if (!field) throw new Error(`malformed comparison: ${text}`);
  if (field !== "value" && field !== "lease" && !digits(value)) throw new Error(`not a number: ${text}`);
  return {
    target: field.replace("_revision", "").toUpperCase(), result: RESULTS[is], key: toBase64(unescape(key)),
    range_end: end === undefined ? undefined : toBase64(unescape(end)),
    [field]: field === "value" ? toBase64(unescape(value)) : field === "lease" ? fromHex(value) : digits(value),
  };
}

/** @param {string} text */
function operationOf(text) {
  const words = [...text.matchAll(/"((?:[^"\\]|\\.)*)"|'([^']*)'|(\S+)/gs)].map(
    ([, quoted, single, plain]) => (quoted === undefined ? fromText(single ?? plain) : unescape(quoted)),
  );
  const operation = OPERATIONS[words[0]];
  if (!operation) throw new Error(`invalid txn request: ${text}`);
  const given = parse(words.slice(1), FLAGS[words[0]]);
  const least = operation.least - (given.flags["ignore-value"] ? 1 : 0);
  if (given.values.length < least) throw new Error(`invalid txn request: ${text}`);
  return { [operation.name]: operation.request(given) };
}

/**
 * The body of /v3/kv/txn.
 * @param {string} text
 */
export function txnRequest(text) {
  /** @type {string[][]} */
  const parts = [[]];
  for (const one of text.split("\n").map((row) => row.trim())) {
    if (one) parts[parts.length - 1].push(one);
    else if (parts.push([]) === 4) break;
  }
  const [compare = [], success = [], failure = []] = parts;
  return { compare: compare.map(compareOf), success: success.map(operationOf), failure: failure.map(operationOf) };
}

/** @param {Arguments} given `txn <<< TEXT`, as bash has it */
export function txnOf({ values }) {
  const [input = "", ...rest] = values[0] === "<<<" ? values.slice(1) : values;
  if (rest.length > 0) throw new Error("txn takes one word as its input: put all of it in quotes");
  const text = toText(input.replace(/^<<</, ""));
  if (text === null) throw new Error(String.raw`the input of txn is not UTF-8: write other bytes as "\xff" inside it`);
  return txnRequest(text);
}

/** @param {Arguments} given */
export function txnDeletes(given) {
  const { success, failure } = txnOf(given);
  return [...success, ...failure].some((operation) => operation.request_delete_range);
}

/** @param {Arguments} given @returns {Promise<Output>} */
export async function txn(given) {
  const request = txnOf(given);
  for (const { request_range: range } of [...request.success, ...request.failure]) {
    if (range) range.limit ??= String(MOST);
  }
  const json = await call("/v3/kv/txn", request);
  /** @type {Cell[][]} */
  const rows = [[json.succeeded ? "SUCCESS" : "FAILURE"]];
  /** @type {(string | undefined)[]} */
  const omitted = [];
  for (const { response_range: range, response_put: put, response_delete_range: del } of json.responses ?? []) {
    rows.push([""], ...(range ? gotRows(range) : put ? putRows(put) : delRows(del)));
    if (range) omitted.push(omission(range));
  }
  return { rows, json, omission: omitted.filter(Boolean).join("\n") };
}
