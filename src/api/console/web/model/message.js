// A protobuf message as a tree: by its type as far as that is known, else by guessing.
import { toBase64, toText } from "../core/bytes.js";
import { isJson, tighten } from "./json.js";
import { LONG, VARINT, fieldsOf, fixed, guess, varint } from "./protobuf.js";
import { KIND } from "./types.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/** @typedef {import("./types.js").Types} Types */
/** @typedef {import("./types.js").Type} Type */
/** @typedef {import("./types.js").Known} Known */
/** @typedef {import("./yaml.js").Tree} Tree */

const FIELDS = 50000; // that are taken apart
const DEPTH = 100;

const raw = (/** @type {unknown} */ value, about = "") => ({ raw: String(value), about });
const hex = (/** @type {Bytes} */ bytes) => {
  const shown = [...bytes.slice(0, 64)].map((c) => c.charCodeAt(0).toString(16).padStart(2, "0")).join(" ");
  return raw(JSON.stringify(shown + (bytes.length > 64 ? " …" : "")), `${bytes.length} bytes`);
};
const signed = (/** @type {bigint} */ value) => BigInt.asIntN(64, value);
const zigzag = (/** @type {bigint} */ value) => (value >> 1n) ^ -(value & 1n);
/**
 * A fraction of 32 bits with the digits that it has.
 * @param {number} value
 * @param {number} bits
 */
const float = (value, bits) => (bits === 32 && Number.isFinite(value) ? Number(value.toPrecision(7)) : value);

/**
 * A number that nobody describes. Eight bytes are a fraction more often than a number of
 * 2^60 and more.
 * @param {import("./protobuf.js").Field} field
 */
function number({ wire, bytes }) {
  if (wire === VARINT) return raw(signed(varint(bytes)));
  const bits = bytes.length * 8;
  const { int, float: value } = fixed(bytes);
  const size = Math.abs(value);
  return int !== 0n && size > 1e-6 && size < 1e15 ? raw(float(value, bits), `or ${int}`) : raw(int);
}

/**
 * The numbers of a field, which may have many in one.
 * @param {import("./protobuf.js").Field} field
 * @param {number} kind
 */
function* packed({ wire, bytes }, kind) {
  const width = [KIND.double, KIND.fixed64, KIND.sfixed64].includes(kind) ? 8
    : [KIND.float, KIND.fixed32, KIND.sfixed32].includes(kind) ? 4 : 0;
  if (wire !== LONG) return yield bytes;
  const each = width ? new RegExp(`[^]{${width}}`, "g") : /[\x80-\xff]{0,9}[\0-\x7f]/g;
  for (const [one] of bytes.matchAll(each)) yield one;
}

/** Messages that stand for one value, as Kubernetes and Google write them. */
const WELL_KNOWN = [
  {
    of: /^k8s\.(io\..*\.)?(Micro)?Time$|^google\.protobuf\.Timestamp$/,
    read: (/** @type {any} */ { 1: seconds, 2: nanos = "0" }, /** @type {string} */ name) => {
      if (seconds === undefined && !name.endsWith("Timestamp")) return raw(null); // Kubernetes has none then
      const date = new Date(Number(seconds ?? 0) * 1000);
      return raw(Number.isNaN(date.getTime()) ? seconds
        : JSON.stringify(date.toISOString().replace(".000Z", Number(nanos) ? `.${nanos.padStart(9, "0")}Z` : "Z")));
    },
  },
  { of: /^k8s\.io\..*\.Quantity$/, read: (/** @type {any} */ { 1: text = "0" }) => ({ string: text }) },
  {
    of: /^k8s\.io\..*\.IntOrString$/,
    read: (/** @type {any} */ { 1: kind, 2: int = "0", 3: text = "" }) => (kind === "1" ? { string: text } : raw(int)),
  },
  {
    of: /^k8s\.(io\..*\.)?FieldsV1$/,
    read: (/** @type {any} */ { 1: json = "{}" }) => (isJson(json) ? raw(tighten(json)) : { string: json }),
  },
];

/** @param {Bytes} bytes @returns {Record<number, string>} */
const plainly = (bytes) => Object.fromEntries([...fieldsOf(bytes)].map((field) => [
  field.no, field.wire === LONG ? toText(field.bytes) ?? "" : String(signed(varint(field.bytes))),
]));

/**
 * How much is read, and how. `sparse`: an empty text is one that isn't there; `inline`: names
 * of messages whose fields belong to the one around.
 * @param {{sparse?: boolean, inline?: RegExp}} [how]
 */
export const roomFor = (how) => ({ fields: FIELDS, sparse: false, inline: /(?!)/, ...how });

/**
 * Reads a message.
 * @param {Bytes} bytes
 * @param {Type | undefined} type
 * @param {Types} types
 * @returns {Tree}
 */
export function read(bytes, type, types, room = roomFor(), depth = 0) {
  const simple = type && WELL_KNOWN.find(({ of }) => of.test(type.name));
  if (simple) return simple.read(plainly(bytes), type.name);

  /** @returns {Tree} */
  const unknown = (/** @type {import("./protobuf.js").Field} */ field) => {
    if (field.wire !== LONG) return number(field);
    const is = guess(field.bytes);
    if (is === "message" && depth < DEPTH) return read(field.bytes, undefined, types, room, depth + 1);
    return is === "text" ? { string: toText(field.bytes) ?? "" } : hex(field.bytes);
  };
  /** @returns {Tree[]} */
  const typed = (/** @type {import("./protobuf.js").Field} */ field, /** @type {Known} */ { kind, type: name }) => {
    if (kind === KIND.message && field.wire === LONG && depth < DEPTH) {
      return [read(field.bytes, types.messages.get(name), types, room, depth + 1)];
    }
    if (kind === KIND.string && field.wire === LONG) {
      const string = toText(field.bytes);
      return [string === null ? hex(field.bytes) : { string }];
    }
    if (kind === KIND.bytes && field.wire === LONG) return [{ string: toBase64(field.bytes) }];
    if (kind === KIND.message || kind === KIND.string || kind === KIND.bytes) return [unknown(field)];
    const trees = [];
    for (const one of packed(field, kind)) {
      if (room.fields-- <= 0) break;
      trees.push(scalar(one, kind, types.enums.get(name)));
    }
    return trees;
  };

  /** @type {Map<string, {trees: Tree[], list: boolean, entry: boolean}>} */
  const found = new Map();
  let cut = false;
  for (const field of fieldsOf(bytes)) {
    cut = room.fields <= 0;
    if (cut) break;
    room.fields--;
    const known = type?.fields.get(field.no);
    const isText = !known?.repeated && known?.kind !== KIND.message;
    if (room.sparse && field.wire === LONG && !field.bytes && isText) continue;
    const name = known?.name ?? String(field.no);
    const of = found.get(name) ?? {
      trees: [], list: known?.repeated ?? false, entry: types.messages.get(known?.type ?? "")?.isMap ?? false,
    };
    of.trees.push(...(known ? typed(field, known) : [unknown(field)]));
    found.set(name, of);
  }
  return {
    cut, fields: [...found].flatMap(([name, { trees, list, entry }]) => {
      if (room.inline.test(name)) return trees.flatMap((tree) => tree.fields ?? []);
      /** @type {Tree} */
      const tree = entry ? { fields: trees.map(entryOf) }
        : list || trees.length > 1 ? { items: trees } : trees[0];
      return /** @type {[string, Tree][]} */ ([[name, tree]]);
    }),
  };
}

/**
 * One of a map.
 * @param {Tree} tree
 * @returns {[string, Tree]}
 */
function entryOf(tree) {
  const { key, value } = Object.fromEntries(tree.fields ?? []);
  return [key?.string ?? key?.raw ?? "", value ?? { string: "" }];
}

/** @param {Bytes} bytes @param {number} kind @param {Map<string, string>} [names] of an enum @returns {Tree} */
function scalar(bytes, kind, names) {
  const { int, float: value } = fixed(bytes.length === 8 || bytes.length === 4 ? bytes : "");
  switch (kind) {
    case KIND.double: return raw(float(value, 64));
    case KIND.float: return raw(float(value, 32));
    case KIND.fixed64: case KIND.fixed32: return raw(int);
    case KIND.sfixed64: return raw(signed(int));
    case KIND.sfixed32: return raw(BigInt.asIntN(32, int));
    case KIND.bool: return raw(varint(bytes) !== 0n);
    case KIND.uint32: case KIND.uint64: return raw(varint(bytes));
    case KIND.sint32: case KIND.sint64: return raw(zigzag(varint(bytes)));
    case KIND.enum: return raw(names?.get(String(signed(varint(bytes)))) ?? signed(varint(bytes)));
    default: return raw(signed(varint(bytes)));
  }
}
