// Keys and values as strings of one character a byte, as atob gives them: such
// strings compare, cut and join as the bytes do, and can be a Map's keys.

/** @typedef {string} Bytes one character, 0 to 255, a byte */

const encoder = new TextEncoder();
const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const CHUNK = 8192; // fromCharCode takes its characters on the stack

/** @param {Uint8Array} array @returns {Bytes} */
export function fromArray(array) {
  const parts = [];
  for (let i = 0; i < array.length; i += CHUNK) {
    parts.push(String.fromCharCode(...array.subarray(i, i + CHUNK)));
  }
  return parts.join("");
}

/** @param {Bytes} bytes */
export function toArray(bytes) {
  const array = new Uint8Array(bytes.length);
  for (let i = 0; i < bytes.length; i++) array[i] = bytes.charCodeAt(i);
  return array;
}

/** @param {string} text @returns {Bytes} */
export const fromText = (text) => fromArray(encoder.encode(text));

/**
 * The text, or null where the bytes aren't UTF-8.
 * @param {Bytes} bytes
 */
export function toText(bytes) {
  if (/^[\0-\x7f]*$/.test(bytes)) return bytes;
  try {
    return strict.decode(toArray(bytes));
  } catch {
    return null;
  }
}

const loose = new TextDecoder();
/**
 * A piece of a value on one line, to look at only.
 * @param {Bytes} bytes
 */
export const glimpse = (bytes) => loose.decode(toArray(bytes)).replace(/[\s\p{Cc}]+/gu, " ");

/** @param {Bytes} bytes */
export const toBase64 = (bytes) => btoa(bytes);
/** @param {string | undefined} text @returns {Bytes} */
export const fromBase64 = (text) => (text ? atob(text) : "");

const hex = (/** @type {string} */ c) => c.charCodeAt(0).toString(16).padStart(2, "0");

/**
 * A key as one line that `read` takes back: UTF-8 as it is, all that can't be
 * seen as \xNN, a backslash doubled.
 * @param {Bytes} bytes
 */
export function show(bytes) {
  const text = toText(bytes);
  if (text === null) {
    return bytes.replace(/[^\x20-\x5b\x5d-\x7e]/g, (c) => (c === "\\" ? "\\\\" : "\\x" + hex(c)));
  }
  return text.replace(/[\\\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (c) =>
    c === "\\" ? "\\\\" : [...fromText(c)].map((b) => "\\x" + hex(b)).join(""));
}

/**
 * What `show` wrote, or a user typed.
 * @param {string} text
 * @returns {Bytes}
 */
export function read(text) {
  return text.split(/(\\x[0-9a-fA-F]{2}|\\\\)/).map((part, i) => {
    if (i % 2 === 0) return fromText(part);
    return part === "\\\\" ? "\\" : String.fromCharCode(parseInt(part.slice(2), 16));
  }).join("");
}

/**
 * The first key behind all that begin with the prefix; "\0" stands for no end,
 * as in etcd's range_end.
 * @param {Bytes} prefix @returns {Bytes}
 */
export function prefixEnd(prefix) {
  const cut = prefix.replace(/\xff+$/, "");
  if (!cut) return "\0";
  return cut.slice(0, -1) + String.fromCharCode(cut.charCodeAt(cut.length - 1) + 1);
}

/**
 * As the console's endpoints name bytes: the text under its name, or base64
 * under the name with 64 behind it.
 * @param {string} name @param {Bytes} bytes
 */
export function named(name, bytes) {
  const text = toText(bytes);
  return text === null ? { [name + "64"]: btoa(bytes) } : { [name]: text };
}

/** @param {Record<string, any>} from @param {string} name @returns {Bytes | undefined} */
export function unnamed(from, name) {
  if (from[name + "64"] !== undefined) return atob(from[name + "64"]);
  return from[name] === undefined ? undefined : fromText(from[name]);
}
