// A request in the words of etcdctl, curl, Python and Go.
import { prefixEnd, toText } from "../core/bytes.js";
import { commandArguments, leaseHex, shellWord } from "./change.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/** @typedef {Record<string, any>} Body of a call to the gateway: bytes are base64 */

const escaped = (/** @type {Bytes} */ bytes) => `"${[...bytes].map((c) => (/[\x20\x21\x23-\x5b\x5d-\x7e]/.test(c) ? c
  : "\\x" + c.charCodeAt(0).toString(16).padStart(2, "0"))).join("")}"`;
/**
 * A string as Go has it, and `etcdctl txn`.
 * @param {Bytes} bytes
 */
export function quoted(bytes) {
  const text = toText(bytes);
  return text !== null && !/[\0-\x1f\x7f]/.test(text) ? JSON.stringify(text) : escaped(bytes);
}
const string = (/** @type {string} */ base64) => quoted(atob(base64));

/**
 * The range that a request names, as etcdctl takes it.
 * @param {Body} body
 * @param {unknown[]} flags
 * @param {(bytes: Bytes) => string} word
 */
function rangeWords({ key, range_end: end }, flags, word) {
  const [from, to] = [atob(key), end && atob(end)];
  if (!end) return commandArguments([from], flags, word);
  if (from === "\0" && to === "\0") return commandArguments([""], ["--prefix", ...flags], word);
  const extent = to === "\0" ? "--from-key" : to === prefixEnd(from) && "--prefix";
  return commandArguments(extent ? [from] : [from, to], [extent, ...flags], word);
}

/** etcdctl's words for what keys are sorted by, and the API's. */
export const TARGETS = { KEY: "KEY", VERSION: "VERSION", CREATE: "CREATE", MODIFY: "MOD", VALUE: "VALUE" };
const targetOf = (/** @type {string} */ name) => Object.entries(TARGETS).find(([, value]) => value === name)?.[0];

/**
 * @param {Body} body
 * @param {(bytes: Bytes) => string} word
 * @param {string} [format] a flag for the output format
 */
export const getWords = (body, word, format) => "get " + rangeWords(body, [
  body.revision && `--rev=${body.revision}`, body.limit && `--limit=${body.limit}`,
  body.sort_target && `--sort-by=${targetOf(body.sort_target)}`, body.sort_order && `--order=${body.sort_order}`,
  body.serializable && "--consistency=s", body.keys_only && "--keys-only", body.count_only && "--count-only",
  ...["mod", "create"].flatMap((of) => ["min", "max"].map(
    (side) => body[`${side}_${of}_revision`] && `--${side}-${of}-rev=${body[`${side}_${of}_revision`]}`,
  )),
  format,
], word);

/** @param {Body} operation */
function operationWords({ request_put: put, request_range: range, request_delete_range: del }) {
  if (range) return getWords(range, quoted);
  const { prev_kv, lease = "0", ignore_lease, ignore_value } = put ?? del;
  const flags = [
    lease !== "0" && `--lease=${leaseHex(lease)}`, ignore_lease && "--ignore-lease", ignore_value && "--ignore-value",
    prev_kv && "--prev-kv",
  ];
  if (!put) return `del ${rangeWords(del, flags, quoted)}`;
  return `put ${commandArguments([put.key, ...(ignore_value ? [] : [put.value ?? ""])].map((text) => atob(text)), flags, quoted)}`;
}

const SIGNS = { EQUAL: "=", NOT_EQUAL: "!=", LESS: "<", GREATER: ">" };
/** What a compare's value is called, by its target. */
export const FIELDS = {
  MOD: "mod_revision", CREATE: "create_revision", VERSION: "version", LEASE: "lease", VALUE: "value",
};
/** @param {Body} compare */
const valueOf = (compare) => {
  const value = compare[FIELDS[compare.target]];
  if (compare.target === "VALUE") return string(value ?? "");
  return `"${compare.target === "LEASE" ? leaseHex(value ?? "0") : value ?? "0"}"`;
};
/** @param {Body} compare */
const compareWords = (compare) => {
  const range = [compare.key, compare.range_end].filter(Boolean).map(string).join(", ");
  return `${compare.target.toLowerCase()}(${range}) ${SIGNS[compare.result]} ${valueOf(compare)}`;
};

/**
 * What `etcdctl txn` reads.
 * @param {Body} body
 */
export const txnText = ({ compare = [], success = [], failure = [] }) => [
  ...compare.map(compareWords), "", ...success.map(operationWords), "", ...failure.map(operationWords), "",
].join("\n");

/**
 * A transaction on one line, which bash and the page Query both take.
 * @param {Body} body
 */
export const txnLine = (body) => `txn <<< $'${txnText(body).replace(/[\\']/g, "\\$&").replaceAll("\n", "\\n")}'`;

// Python's etcd3 has a few of the fields in its own calls, and all of them in its stubs.

const MESSAGES = {
  compare: "Compare", success: "RequestOp", failure: "RequestOp", request_put: "PutRequest",
  request_range: "RangeRequest", request_delete_range: "DeleteRangeRequest",
};
const BYTES = ["key", "range_end", "value"];

/** @param {string} name @param {Body} body @returns {string} */
function python(name, body) {
  const write = (/** @type {string} */ field, /** @type {any} */ value) => {
    if (Array.isArray(value)) return `[${value.map((one) => python(MESSAGES[field], one)).join(", ")}]`;
    if (typeof value === "object") return python(MESSAGES[field], value);
    if (BYTES.includes(field)) return "b" + escaped(atob(value));
    return value === true ? "True" : /^-?\d+$/.test(value) ? value : JSON.stringify(value);
  };
  const fields = Object.entries(body).filter(([, value]) => value !== undefined && value !== "" && value.length !== 0);
  return `rpc.${name}(${fields.map(([field, value]) => `${field}=${write(field, value)}`).join(", ")})`;
}

const camel = (/** @type {string} */ text) => text.toLowerCase().replace(/(^|_)(.)/g, (_, __, c) => c.toUpperCase());
const GO_SORT = { KEY: "Key", VERSION: "Version", CREATE: "CreateRevision", MOD: "ModRevision", VALUE: "Value" };
const GO_COMPARE = { ...GO_SORT, LEASE: "LeaseValue" };

/** @param {Body} body of a get, put or del */
function goOptions(body) {
  const call = (/** @type {string} */ name, /** @type {unknown} */ value = "") => `clientv3.${name}(${value})`;
  return [
    body.range_end && call("WithRange", string(body.range_end)), body.limit && call("WithLimit", body.limit),
    body.revision && call("WithRev", body.revision),
    (body.sort_order || body.sort_target) && call("WithSort", [
      `clientv3.SortBy${GO_SORT[body.sort_target ?? "KEY"]}`, `clientv3.Sort${camel(body.sort_order ?? "NONE")}`,
    ].join(", ")),
    body.serializable && call("WithSerializable"), body.keys_only && call("WithKeysOnly"),
    body.count_only && call("WithCountOnly"),
    ...["min_mod", "max_mod", "min_create", "max_create"].map(
      (name) => body[name + "_revision"] && call(`With${camel(name)}Rev`, body[name + "_revision"]),
    ),
    body.lease && body.lease !== "0" && call("WithLease", body.lease), body.prev_kv && call("WithPrevKV"),
    body.ignore_value && call("WithIgnoreValue"), body.ignore_lease && call("WithIgnoreLease"),
  ].filter(Boolean).map((option) => ", " + option).join("");
}

/** @param {Body} operation */
const goOperation = ({ request_put: put, request_range: range, request_delete_range: del }) => {
  const body = put ?? range ?? del;
  const value = put ? ", " + string(put.value ?? "") : "";
  return `clientv3.Op${put ? "Put" : range ? "Get" : "Delete"}(${string(body.key)}${value}${goOptions(body)})`;
};

/** @param {Body} one */
function goCompare(one) {
  const value = one.target === "VALUE" ? valueOf(one) : one[FIELDS[one.target]] ?? 0;
  const of = `clientv3.${GO_COMPARE[one.target]}(${string(one.key)})`;
  const compare = `clientv3.Compare(${of}, "${SIGNS[one.result]}", ${value})`;
  return one.range_end ? `${compare}.WithRange(${string(one.range_end)})` : compare;
}

// All of them

/** @param {string} path @param {Body} body @param {string} origin */
const curl = (path, body, origin) =>
  `curl ${origin}${path} -H 'Content-Type: application/json' -d ${shellWord(JSON.stringify(body))}`;

/** @param {string} call @param {string} name @param {Body} body @param {string} host */
const withPython = (call, name, body, host) => [
  "import etcd3", "from etcd3 import etcdrpc as rpc", `client = etcd3.client(host="${host}", port=2379)`,
  `answer = client.kvstub.${call}(${python(name, body)}, metadata=client.metadata)`,
].join("\n");

/** @param {Body} body @param {{origin: string, hostname: string}} at */
export const rangeTools = (body, at) => ({
  etcdctl: `etcdctl ${getWords(body, shellWord, body.count_only && "-w fields")}`,
  curl: curl("/v3/kv/range", body, at.origin),
  python: withPython("Range", "RangeRequest", body, at.hostname),
  go: `answer, err := client.Get(ctx, ${string(body.key)}${goOptions(body)})`,
});

/**
 * etcdctl has no ranges in compares.
 * @param {Body} body
 * @param {{origin: string, hostname: string}} at
 * @returns {Record<string, string>}
 */
export function txnTools(body, at) {
  const { compare, success, failure } = body;
  const steps = [["If", compare.map(goCompare)], ["Then", success.map(goOperation)], ["Else", failure.map(goOperation)]]
    .filter(([, all]) => all.length).map(([name, all]) => `${name}(\n\t${all.join(",\n\t")},\n)`);
  const tools = {
    etcdctl: `etcdctl txn <<'END'\n${txnText(body)}\nEND`, curl: curl("/v3/kv/txn", body, at.origin),
    python: withPython("Txn", "TxnRequest", body, at.hostname),
    go: ["answer, err := client.Txn(ctx)", ...steps, "Commit()"].join("."),
  };
  const { etcdctl, ...others } = tools;
  return compare.some((/** @type {Body} */ one) => one.range_end) ? others : tools;
}
