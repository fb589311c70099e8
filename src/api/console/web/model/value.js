// What a value is, and how it is written down to be read or edited.
import { fromText, toText } from "../core/bytes.js";
import { once } from "../core/once.js";
import { isJson } from "./json.js";
import { MAGIC } from "./preview.js";
import { guess, isPlain } from "./protobuf.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/** @typedef {"k8s" | "protobuf" | "json" | "yaml" | "xml" | "text" | "hex" | "base64"} Form */

/**
 * More than one line, and what isn't indented begins with a key or a dash.
 * @param {string} text
 */
const isYaml = (text) => /^[\w."'/-]+:(\s|$)/m.test(text) && /\n./.test(text) &&
  !/^(?![\w."'/ -]+:(\s|$)|- |-$|---|\.\.\.|[\s#]|$)/m.test(text);
const isXml = (/** @type {string} */ text) => /^\s*<([?!]|[\w:-]+[\s/>])/.test(text) && /[\w"'/?-]>\s*$/.test(text);

/** @param {Bytes} value @returns {Form} */
function best(value) {
  if (value.startsWith(MAGIC)) return "k8s";
  const is = guess(value);
  if (is !== "text") return is === "message" ? "protobuf" : "hex";
  const text = toText(value) ?? "";
  return isJson(text) ? "json" : isXml(text) ? "xml" : isYaml(text) ? "yaml" : "text";
}

/** The forms that a value can be read in; the first one says most. */
export const formsOf = once((/** @type {Bytes} */ value) => {
  /** @type {Form[]} */
  const all = [best(value), ...(toText(value) === null ? [] : [/** @type {Form} */ ("text")]), "hex", "base64"];
  return [...new Set(all)];
});
/** @param {Bytes} value */
export const formOf = (value) => formsOf(value)[0];

/**
 * The form in which it is edited at first.
 * @param {Bytes} value
 * @returns {Form}
 */
export const editForm = (value) => (isPlain(value) ? "text" : "hex");

/**
 * The beginning of a value, which doesn't end within a letter.
 * @param {Bytes} value
 * @param {number} length
 */
export function pieceOf(value, length) {
  let end = Math.min(length, value.length);
  for (let i = 0; i < 3 && end < value.length && (value.charCodeAt(end) & 0xc0) === 0x80; i++) end--;
  return value.slice(0, end);
}

/**
 * 16 bytes a line: offset, hex, letters.
 * @param {Bytes} value
 */
export function hexLines(value) {
  const found = [];
  for (let at = 0; at < value.length; at += 16) {
    const part = value.slice(at, at + 16);
    const hex = [...part].map((c) => c.charCodeAt(0).toString(16).padStart(2, "0"));
    found.push({
      at: at.toString(16).padStart(6, "0"),
      hex: hex.slice(0, 8).join(" ").padEnd(23) + "  " + hex.slice(8).join(" ").padEnd(23),
      letters: part.replace(/[^\x20-\x7e]/g, "."),
    });
  }
  return found;
}

/**
 * The text in which a value is edited.
 * @param {Bytes} value
 * @param {Form} form
 */
export function toEdit(value, form) {
  if (form === "base64") return btoa(value).replace(/.{76}/g, "$&\n");
  if (form === "hex") {
    const hex = [...value].map((c) => c.charCodeAt(0).toString(16).padStart(2, "0"));
    return hex.join(" ").replace(/(.{47}) /g, "$1\n");
  }
  return toText(value) ?? "";
}

/**
 * What `toEdit` wrote; throws where hex or base64 is broken.
 * @param {string} text
 * @param {Form} form
 * @returns {Bytes}
 */
export function fromEdit(text, form) {
  if (form === "base64") return atob(text.replace(/\s+/g, ""));
  if (form === "hex") {
    const digits = text.replace(/\s+/g, "");
    if (!/^([0-9a-fA-F]{2})*$/.test(digits)) throw new Error("hex");
    return digits.replace(/../g, (pair) => String.fromCharCode(parseInt(pair, 16)));
  }
  return fromText(text);
}
