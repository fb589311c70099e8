// Reads an import file: selects the parser, then filters and renames the keys.
import { show } from "../../core/bytes.js";
import { csvItems, findHeader } from "./csv.js";
import { jsonItems } from "./json.js";
import { Records } from "./records.js";
import { FileError, firstPiece, textPieces, wholeText, windowsText } from "./text.js";

/** @typedef {import("../../core/bytes.js").Bytes} Bytes */
/**
 * Only keys with the prefix `from` are read. `to` replaces that prefix. An empty `to` keeps the
 * names, unless `strip` is set.
 * @typedef {{from?: Bytes, to?: Bytes, strip?: boolean, encoding?: import("./records.js").Encoding}} Options
 * @typedef {import("./records.js").Entry & {source: Bytes, bytes: number}} Entry `source`: the name in the file
 */

const CSV_MAX_MIB = 64;
const YAML_MAX_MIB = 4;

/** @param {string} name of the file @param {string} start of its text */
function formatOf(name, start) {
  if (/\.ya?ml$/i.test(name)) return "yaml";
  if (/^\s*([{[]|$)/.test(start)) return "json";
  if (/\.[ct]sv$/i.test(name) || findHeader(start)) return "csv";
  const [first = ""] = /^[ \t]*[^\s#].*/m.exec(start) ?? [];
  if (/^\s*(---|%YAML|- )|:(\s|$)/.test(first)) return "yaml";
  if (/\.(nd)?jsonl?$/i.test(name) && /^\s*[{[]/m.test(start)) return "json";
  throw new FileError(1, "the file is not JSON, YAML, or CSV with the header key,value. With etcdctl get, add -w json.");
}

export class ImportFile {
  progress = 0; // from 0 to 1
  /** Keys in the file, including those without the source prefix. */ total = 0;

  /** @param {File} file @param {Options} options */
  constructor(file, options) {
    this.file = file;
    this.options = options;
    /** Has the warnings once `entries` has ended. */
    this.records = new Records(options.encoding ?? "auto");
  }

  /** @param {AbortSignal} [signal] */
  async #items(signal) {
    const { file, records } = this;
    const pieces = textPieces(file, (bytes) => {
      signal?.throwIfAborted();
      this.progress = bytes / file.size;
    });
    const format = formatOf(file.name, await firstPiece(file));
    if (format === "json") return jsonItems(pieces, () => { records.incomplete = true; });
    if (format === "yaml") return (await import("./yaml.js")).yamlItems(await wholeText(pieces, "YAML", YAML_MAX_MIB));
    // JSON and YAML are Unicode by their specifications. CSV has no defined encoding.
    const warn = (/** @type {string} */ warning) => records.warnings.push(warning);
    return csvItems(await wholeText(pieces, "CSV", CSV_MAX_MIB).catch(async (error) => {
      const text = error instanceof FileError && file.size <= CSV_MAX_MIB * 1024 * 1024 && await windowsText(file, warn);
      if (!text) throw error;
      return text;
    }), warn);
  }

  /**
   * The selected keys under their new names. Throws if the file cannot be imported, which may
   * show only at its end: read it once before writing anything.
   * @param {AbortSignal} [signal]
   * @returns {AsyncGenerator<Entry>}
   */
  async* entries(signal) {
    const { from = "", to = "", strip = false } = this.options;
    const prefix = to || (strip ? "" : from);
    /** @type {Map<Bytes, number>} */
    const lines = new Map();
    let [empty, filled] = [false, false];
    for await (const item of await this.#items(signal)) {
      for (const entry of this.records.add(item)) {
        const { key: source, value, line } = entry;
        this.total++;
        if (!source) throw new FileError(line, "the key is empty. Enter a key name, or remove the entry.");
        if (!source.startsWith(from)) continue;
        const key = prefix + source.slice(from.length);
        if (!key) throw new FileError(line, `the key ${show(source)} would be empty without its prefix. Enter a destination prefix.`);
        if (lines.has(source)) throw new FileError(line, `the key ${show(source)} is also in line ${lines.get(source)}. Remove one of them.`);
        lines.set(source, line);
        empty ||= !value && !entry.omitted;
        filled ||= value !== "";
        yield { ...entry, key, source, bytes: key.length + value.length };
      }
    }
    this.records.finish();
    if (empty && !filled) this.records.warnings.push("Every value in the file is empty.");
  }
}
