// A write as data: what has to hold, and what is done then. From it comes the request.
import { prefixEnd, toBase64, toText } from "../core/bytes.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/**
 * @typedef {{key: Bytes, end?: Bytes, target: "mod" | "create" | "version" | "lease", is: "=" | "<" | ">" | "!=", value: number | string}} Condition
 * @typedef {{put: Bytes, value?: Bytes, lease?: string} | {del: Bytes, end?: Bytes}} Step a put without a value keeps it
 * @typedef {{when: Condition[], then: Step[]}} Change
 */

const RESULTS = { "=": "EQUAL", "<": "LESS", ">": "GREATER", "!=": "NOT_EQUAL" };
const FIELDS = { mod: "mod_revision", create: "create_revision", version: "version", lease: "lease" };

/** @param {Condition} c */
const compare = (c) => ({
  target: c.target.toUpperCase(), result: RESULTS[c.is], key: toBase64(c.key),
  range_end: c.end === undefined ? undefined : toBase64(c.end), [FIELDS[c.target]]: String(c.value),
});

/**
 * "keep" leaves the one that the key has.
 * @param {string} [lease]
 */
const leaseOf = (lease = "0") => (lease === "keep" ? { ignore_lease: true } : lease === "0" ? {} : { lease });

/** @param {Bytes} [value] */
const valueOf = (value) => (value === undefined ? { ignore_value: true } : { value: toBase64(value) });

/** @param {Step} step */
const operation = (step) => ("put" in step
  ? { request_put: { key: toBase64(step.put), ...valueOf(step.value), ...leaseOf(step.lease) } }
  : {
    request_delete_range: {
      key: toBase64(step.del), range_end: step.end === undefined ? undefined : toBase64(step.end),
    },
  });

/**
 * The body of /v3/kv/txn.
 * @param {Change} change
 */
export const request = (change) => ({
  compare: change.when.map(compare),
  success: change.then.map(operation),
  failure: change.when.map((c) => ({ request_range: { key: toBase64(c.key), limit: "1" } })),
});

// The changes that the page makes.

/** @param {Bytes} key @param {Bytes} value @param {string} lease @param {number} mod 0: it must not exist */
export const save = (key, value, lease, mod) => ({
  when: [
    /** @type {Condition} */ (mod ? { key, target: "mod", is: "=", value: mod } : { key, target: "create", is: "=", value: 0 }),
  ],
  then: [{ put: key, value, lease }],
});

/** @param {{key: Bytes, mod: number}[]} keys */
export const remove = (keys) => ({
  when: keys.map(({ key, mod }) => /** @type {Condition} */ ({ key, target: "mod", is: "=", value: mod })),
  then: keys.map(({ key }) => ({ del: key })),
});

/**
 * Deletes all below a prefix, if nothing there is newer than `rev`.
 * @param {Bytes} prefix
 * @param {number} rev
 */
export const removePrefix = (prefix, rev) => {
  const range = { key: prefix || "\0", end: prefix ? prefixEnd(prefix) : "\0" };
  return {
    when: [/** @type {Condition} */ ({ ...range, target: "mod", is: "<", value: rev + 1 })],
    then: [{ del: range.key, end: range.end }],
  };
};

/**
 * Puts a key under another name; with `keep` the old one stays.
 * @param {import("../core/api.js").KeyValue} kv
 * @param {Bytes} to
 * @param {boolean} keep
 */
export const move = (kv, to, keep) => ({
  when: [
    /** @type {Condition} */ ({ key: kv.key, target: "mod", is: "=", value: kv.mod }),
    /** @type {Condition} */ ({ key: to, target: "create", is: "=", value: 0 }),
  ],
  then: [{ put: to, value: kv.value, lease: kv.lease }, ...(keep ? [] : [{ del: kv.key }])],
});

// The same in words.

/**
 * A word for a POSIX shell; bash's $'' where it isn't plain text.
 * @param {Bytes} bytes
 */
export function shellWord(bytes) {
  if (/^[\w@%+=:,./-]+$/.test(bytes)) return bytes;
  const text = toText(bytes);
  if (text !== null && !/[\0-\x08\x0b-\x1f\x7f]/.test(text)) return `'${text.replaceAll("'", "'\\''")}'`;
  return "$'" + bytes.replace(
    /[^\x20-\x26\x28-\x5b\x5d-\x7e]/g, (c) => "\\x" + c.charCodeAt(0).toString(16).padStart(2, "0"),
  ) + "'";
}

/**
 * The arguments of an etcdctl command, followed by its flags. etcdctl reads an argument that
 * starts with "-" as a flag even if it is quoted, so those come last, after "--".
 * @param {Bytes[]} values @param {unknown[]} [flags] falsy ones are left out @param {(bytes: Bytes) => string} [word]
 */
export function commandArguments(values, flags = [], word = shellWord) {
  const [words, given] = [values.map((value) => word(value)), flags.filter(Boolean)];
  return (values.some((value) => value.startsWith("-")) ? [...given, "--", ...words] : [...words, ...given]).join(" ");
}

/** @param {string} id */
export const leaseHex = (id) => BigInt(id).toString(16);
