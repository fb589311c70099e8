// Turns the objects of an import file into keys and values, whatever the file's syntax.
//
// The field names determine what is base64. The content never does:
//   k or k64, v or v64              console export: only k64 and v64
//   key, value, mod_revision        etcd: key and value
//   key, value, flags (a number)    Consul: value
//   key, value                      nothing
//   any other top-level object      nothing; each field is a key
// If the content contradicts the field names, the file is refused until the user selects an encoding.
import { fromText, toText } from "../../core/bytes.js";
import { number } from "../units.js";
import { FileError } from "./text.js";

/** @typedef {import("../../core/bytes.js").Bytes} Bytes */
/**
 * `kind`: "literal" is a JSON number or boolean, "json" a JSON object or array, "nested" a YAML collection.
 * @typedef {{name: string, line: number, kind: "string" | "literal" | "json" | "nested" | "null", text: string}} Field
 * `place`: a "response" is the object around a "kvs" array, and follows that array's elements.
 * @typedef {{line: number, fields: Field[], place: "top" | "list" | "row" | "response"}} Item
 * @typedef {"auto" | "text" | "base64" | "values"} Encoding of the fields "key" and "value"
 * etcd omits an empty value, and `--keys-only` omits all values. `omitted` marks an entry without
 * one; its `keysOnly` is final once the whole file has been read.
 * @typedef {{key: Bytes, value: Bytes, lease: string, line: number, omitted?: {keysOnly: boolean}}} Entry
 */

const METADATA = {
  export: ["k", "k64", "v", "v64", "mod", "created", "version", "size", "lease"],
  etcd: ["key", "value", "create_revision", "mod_revision", "version", "lease"],
  consul: ["key", "value", "flags", "lockindex", "createindex", "modifyindex", "session", "namespace", "partition"],
  pair: ["key", "value"],
};
const SELECT = 'Select the encoding under "Encoding".';
const IGNORED_MAX = 10;

const quote = (/** @type {string} */ name) => JSON.stringify(name.slice(0, 80));
const isBase64 = (/** @type {string} */ text) => text.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(text);
const hidesText = (/** @type {string} */ text) => isBase64(text) && /^[\P{Cc}\s]+$/u.test(toText(atob(text)) ?? "");

/** @param {Field} field @param {boolean} base64 @returns {Bytes} */
function bytesOf({ name, line, kind, text }, base64) {
  if (kind === "null") throw new FileError(line, `${quote(name)} is null. Write "" for an empty value.`);
  if (kind === "nested") throw nestedError({ name, line });
  if (/\p{Cs}/u.test(text)) throw new FileError(line, `${quote(name)} has an unpaired surrogate escape, which is not valid Unicode.`);
  if (!base64) return fromText(text);
  try {
    if (kind === "string") return atob(text);
  } catch { /* reported below */ }
  throw new FileError(line, `${quote(name)} is not base64.${name.endsWith("64") ? "" : " " + SELECT}`);
}

const nestedError = (/** @type {{name: string, line: number}} */ { name, line }) => new FileError(
  line, `${quote(name)} has nested fields or a list, which could be one value or several keys. ` +
    "Write the full name of each key, and its value as a string.",
);

/** @param {Map<string, Field>} fields @param {Item} item @returns {keyof METADATA} */
function shapeOf(fields, { place }) {
  if (place === "row") return "pair";
  if (fields.has("k") || fields.has("k64")) return "export";
  if (fields.has("mod_revision") || fields.has("create_revision")) return "etcd";
  const isConsul = /^\d+$/.test(fields.get("flags")?.text ?? "") &&
    [...fields.keys()].every((name) => METADATA.consul.includes(name));
  return isConsul ? "consul" : "pair";
}

export class Records {
  /** @type {string[]} */ warnings = [];
  /** The file ends early. */ incomplete = false;
  /** @type {Set<string>} */ #ignored = new Set();
  #exported = { found: 0, declared: 0, open: false };
  #response = { found: 0, keysOnly: true };
  #pairs = { found: 0, base64: 0, hiddenKeys: 0, hiddenValues: 0, plainValues: 0, line: 0 };
  #etcd = { found: 0, paths: 0, line: 0 };
  /** @type {boolean | undefined} */ #hasMaps;

  /** @param {Encoding} encoding */
  constructor(encoding) {
    this.encoding = encoding;
  }

  /** @param {Item} item @returns {Entry[]} */
  add(item) {
    const fields = new Map(item.fields.map((field) => [field.name.toLowerCase(), field]));
    const hasOnly = (/** @type {string[]} */ ...names) => [...fields.keys()].every((name) => names.includes(name));
    if (!fields.size && item.place === "top") return [];
    if (item.place === "response" || (/json|nested/.test(fields.get("header")?.kind ?? "") && hasOnly("header", "count", "more"))) {
      this.endResponse(fields);
      return [];
    }
    if (/^\d+(\.0+)?$/.test(fields.get("keys")?.text ?? "") && hasOnly("keys", "rev")) {
      this.#exported.declared += Number(fields.get("keys")?.text);
      this.#exported.open = false;
      return [];
    }
    const isMap = item.place === "top" && !["k", "k64", "v", "v64", "key", "value"].some((name) => fields.has(name));
    if ((this.#hasMaps ??= isMap) !== isMap) {
      throw new FileError(item.line, 'the fields differ from those of the previous entries. Give each entry "key" and "value".');
    }
    if (isMap) return item.fields.map((field) => this.mapEntry(field));
    const twice = item.fields.find((field) => field.name && fields.get(field.name.toLowerCase()) !== field);
    if (twice) throw new FileError(twice.line, `the field ${quote(twice.name)} appears twice. Remove one.`);
    return [this.entry(fields, item)];
  }

  /** @param {Field} field @returns {Entry} */
  mapEntry(field) {
    if (field.kind === "json" && !field.name.includes("/")) throw nestedError(field);
    return this.pair({ ...field, kind: "string", text: field.name }, field);
  }

  /** @param {Field} key @param {Field} value @returns {Entry} */
  pair(key, value) {
    const pairs = this.#pairs;
    // The counts matter only while every entry so far could be base64.
    if (pairs.base64 === pairs.found++ && isBase64(key.text) && isBase64(value.text)) {
      pairs.base64++;
      if (hidesText(key.text)) pairs.hiddenKeys++;
    }
    if (!pairs.plainValues && value.text) pairs[hidesText(value.text) ? "hiddenValues" : "plainValues"]++;
    pairs.line ||= key.line;
    return { ...this.decode(key, value, "text"), lease: "0", line: key.line };
  }

  /** @param {Field} key @param {Field | undefined} value @param {Encoding} usual */
  decode(key, value, usual) {
    const encoding = this.encoding === "auto" ? usual : this.encoding;
    return { key: bytesOf(key, encoding === "base64"), value: value ? bytesOf(value, encoding !== "text") : "" };
  }

  /** @param {Map<string, Field>} fields @param {Item} item @returns {Entry} */
  entry(fields, item) {
    const shape = shapeOf(fields, item);
    const { line } = item;
    const need = (/** @type {string[]} */ ...names) => {
      const found = names.flatMap((name) => fields.get(name) ?? []);
      if (found.length === 1) return found[0];
      throw new FileError(line, found.length ? `the entry has both "${names[0]}" and "${names[1]}". Remove one.`
        : `the field "${names[0]}" is missing. The entry has: ${item.fields.slice(0, IGNORED_MAX).map(({ name }) => quote(name)).join(", ") || "no fields"}.`);
    };
    const unknown = item.fields.filter(({ name }) => !METADATA[shape].includes(name.toLowerCase()));
    for (const { name } of unknown) if (this.#ignored.size < IGNORED_MAX) this.#ignored.add(quote(name));
    const key = shape === "export" ? need("k", "k64") : need("key");
    if (key.kind === "json") throw new FileError(key.line, `${quote(key.name)} must be a string.`);
    const lease = fields.get("lease")?.kind === "null" ? "0" : fields.get("lease")?.text || "0";
    this.#response.found++;
    if (shape === "pair") return this.pair(key, need("value"));
    if (shape === "export") {
      const value = need("v", "v64");
      this.#exported.found++;
      this.#exported.open = true;
      return { key: bytesOf(key, key.name.endsWith("64")), value: bytesOf(value, value.name.endsWith("64")), lease, line };
    }
    if (shape === "consul") {
      const value = need("value"); // Consul's HTTP API writes an empty value as null.
      return { ...this.decode(key, value.kind === "null" ? undefined : value, "values"), lease: "0", line };
    }
    // An unknown field in place of "value" may be its misspelling.
    const value = unknown.length ? need("value") : fields.get("value");
    this.#etcd.found++;
    this.#etcd.line ||= line;
    if (key.text.startsWith("/")) this.#etcd.paths++;
    if (value) this.#response.keysOnly = false;
    return { ...this.decode(key, value, "base64"), lease, line, omitted: value ? undefined : this.#response };
  }

  /** @param {Map<string, Field>} fields of the object around "kvs" */
  endResponse(fields) {
    const { found } = this.#response;
    const count = Number(fields.get("count")?.text ?? 0);
    if (count > found) {
      this.warnings.push(`The file has only ${number(found)} of ${number(count)} keys. Export again without --limit or other filters.`);
    } else if (fields.get("more")?.text === "true") {
      this.warnings.push("The file has only the first keys of its range. Export again without --limit.");
    }
    for (const [name, field] of fields) {
      if (!["header", "count", "more"].includes(name) && this.#ignored.size < IGNORED_MAX) this.#ignored.add(quote(field.name));
    }
    this.#response = { found: 0, keysOnly: true };
  }

  /** Makes the checks that need the whole file. */
  finish() {
    const [pairs, etcd, exported] = [this.#pairs, this.#etcd, this.#exported];
    if (this.encoding === "auto") {
      if (pairs.found && pairs.base64 === pairs.found && 2 * pairs.hiddenKeys >= pairs.found) {
        throw new FileError(pairs.line, `the keys and values could be plain text or base64. ${SELECT}`);
      }
      // As base64, a leading "/" is a byte that no text starts with.
      if (etcd.found && etcd.paths === etcd.found) {
        throw new FileError(etcd.line, `etcd writes keys as base64, but these look already decoded. ${SELECT}`);
      }
      if (pairs.hiddenValues && !pairs.plainValues) {
        this.warnings.push(`The values look like base64, but are imported as written. To decode them, go back and change "Encoding".`);
      }
    }
    if (exported.open) this.incomplete = true;
    else if (exported.declared !== exported.found) {
      this.warnings.push(`The export's last line counts ${number(exported.declared)} keys, but the file has ${number(exported.found)}.`);
    }
    if (this.#ignored.size) this.warnings.push(`These fields are ignored: ${[...this.#ignored].join(", ")}.`);
  }
}
