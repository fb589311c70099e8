// Protobuf by its wire format: which fields there are, and what they may be.
import { toText } from "../core/bytes.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/** @typedef {{no: number, wire: number, bytes: Bytes}} Field `bytes`: those of the value, without a length */

export const [VARINT, LONG] = [0, 2];
const [FIXED64, FIXED32] = [1, 5];
const HIGHEST = 0x1fffffff; // number of a field

/**
 * Where a varint ends; -1 where none does.
 * @param {Bytes} bytes
 * @param {number} at
 */
function varintEnd(bytes, at) {
  const end = Math.min(bytes.length, at + 10);
  for (let i = at; i < end; i++) if (bytes.charCodeAt(i) < 128) return i + 1;
  return -1;
}

/**
 * A short varint, as tags and lengths are.
 * @param {Bytes} bytes
 * @param {number} at
 * @param {number} end
 */
function short(bytes, at, end) {
  let is = 0;
  for (let i = end - 1; i >= at; i--) is = is * 128 + (bytes.charCodeAt(i) & 127);
  return is;
}

/**
 * The field at a place, and where the next one is; null where there is none. Groups,
 * which nobody writes any more, are none.
 * @param {Bytes} bytes
 * @param {number} at
 * @param {boolean} [cut] whether the field may end after the bytes
 */
function fieldAt(bytes, at, cut = false) {
  const from = varintEnd(bytes, at);
  if (from < 0) return null;
  const tag = short(bytes, at, from);
  const [no, wire] = [Math.floor(tag / 8), tag % 8];
  if (no < 1 || no > HIGHEST) return null;
  let [begin, end] = [from, -1];
  if (wire === VARINT) end = varintEnd(bytes, from);
  else if (wire === FIXED64) end = from + 8;
  else if (wire === FIXED32) end = from + 4;
  else if (wire === LONG) {
    begin = varintEnd(bytes, from);
    if (begin >= 0) end = begin + short(bytes, from, begin);
  }
  return end < 0 || (end > bytes.length && !cut) ? null : { no, wire, begin, end };
}

/**
 * The fields, up to the first that is broken.
 * @param {Bytes} bytes
 * @param {boolean} [cut] also the start of a last field whose end is missing
 * @returns {Generator<Field>}
 */
export function* fieldsOf(bytes, cut = false) {
  for (let at = 0; at < bytes.length;) {
    const field = fieldAt(bytes, at, cut);
    if (!field) return;
    yield { no: field.no, wire: field.wire, bytes: bytes.slice(field.begin, field.end) };
    at = field.end;
  }
}

/**
 * Whether bytes are a message from the first to the last; `long`: of nothing but fields
 * with a length.
 * @param {Bytes} bytes
 */
function whole(bytes) {
  let long = true;
  for (let at = 0; at < bytes.length;) {
    const field = fieldAt(bytes, at);
    if (!field) return null;
    long &&= field.wire === LONG;
    at = field.end;
  }
  return bytes ? { long } : null;
}

/**
 * Text as people write it: UTF-8 without control characters.
 * @param {Bytes} bytes
 */
export const isPlain = (bytes) => !/[\0-\x08\x0e-\x1a]/.test(bytes) && toText(bytes) !== null;

/**
 * What bytes that nobody describes are taken for. Short words are often whole messages by
 * chance: text is one only if each length in it fits, too.
 * @param {Bytes} bytes
 * @returns {"message" | "text" | "bytes"}
 */
export function guess(bytes) {
  const message = whole(bytes);
  if (message?.long) return "message";
  if (isPlain(bytes)) return "text";
  return message ? "message" : "bytes";
}

/** @param {Bytes} bytes */
export function varint(bytes) {
  let is = 0n;
  for (let i = bytes.length - 1; i >= 0; i--) is = (is << 7n) | BigInt(bytes.charCodeAt(i) & 127);
  return BigInt.asUintN(64, is);
}

/** @param {Bytes} bytes 4 or 8 of them */
export function fixed(bytes) {
  const view = new DataView(new ArrayBuffer(8));
  for (let i = 0; i < bytes.length; i++) view.setUint8(i, bytes.charCodeAt(i));
  const float = bytes.length === 8 ? view.getFloat64(0, true) : view.getFloat32(0, true);
  return { int: view.getBigUint64(0, true), float };
}
