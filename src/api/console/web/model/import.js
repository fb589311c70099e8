// Keys out of a file, against those that are there: first looked at, then written.
import { call } from "../core/api.js";
import { glimpse, toBase64 } from "../core/bytes.js";
import { mayRead, mayWrite, session } from "../core/session.js";
import { ImportFile } from "./import/file.js";
import { FileError } from "./import/text.js";
import { each, groups, writeMany } from "./many.js";
import { texts } from "../texts.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/** @typedef {import("./import/file.js").Entry} Entry */
/**
 * @typedef {{overwrite: boolean, leases: "none" | "skip" | "keep"}} How
 * @typedef {"fresh" | "changed" | "same" | "kept" | "refused"} State "kept": stored, and without a value in the file
 * @typedef {{source: Bytes, key: Bytes, value: string, state: State}} Sample
 */

const SKIP = -1;
const SAMPLES = 100; // per state
const SAMPLE_BYTES = 80; // of a value

export class Import {
  /** For each key of the file: its stored revision, 0 if it is new, or SKIP. @type {number[]} */
  #found = [];
  /** Stored keys for which the file omits the value. @type {{at: number, entry: Entry}[]} */
  #omitted = [];
  /** @type {Set<{keysOnly: boolean}>} */
  #responses = new Set();
  sum = { keys: 0, fresh: 0, changed: 0, same: 0, kept: 0, refused: 0, leased: 0, storedLeases: 0 };
  /** The first keys in each state. @type {Sample[]} */ samples = [];
  /** @type {string[]} */ warnings = [];
  written = 0;
  /** @type {Bytes[]} written by others since the look */ changed = [];

  /**
   * @param {File} file
   * @param {import("./import/file.js").Options} options
   * @param {AbortSignal} signal
   * @param {() => void} onstep
   */
  constructor(file, options, signal, onstep) {
    this.source = new ImportFile(file, options);
    this.signal = signal;
    this.onstep = onstep;
  }

  async* #checkedEntries() {
    for await (const entry of this.source.entries(this.signal)) {
      if (entry.bytes > session.maxRequestBytes) throw new FileError(entry.line, texts.transfer.tooLarge(session.maxRequestBytes));
      yield entry;
    }
  }

  /** Finds out what importing would do. */
  async look() {
    await each(groups(this.#checkedEntries(), { ops: () => 1 }), (some) => this.#compare(some), (some, told) => {
      for (const one of some) this.#take(one, told.get(one));
      this.onstep();
    });
    // An omitted value is empty only if other keys of the same response have values.
    for (const { at, entry } of this.#omitted) {
      if (entry.omitted?.keysOnly) this.#found[at] = SKIP;
      this.#count(entry, entry.omitted?.keysOnly ? "kept" : "changed");
    }
    const { incomplete, warnings } = this.source.records;
    this.warnings = [
      ...(incomplete ? [texts.transfer.broken] : []),
      ...([...this.#responses].some((one) => one.keysOnly) ? [texts.transfer.keysOnly] : []), ...new Set(warnings),
    ];
  }

  /**
   * The server compares: values that are there need not come here.
   * @param {Entry[]} some
   * @returns {Promise<Map<Entry, any>>} without those that can't be asked for
   */
  async #compare(some) {
    const asked = some.filter(({ key }) => mayRead(key) && mayWrite(key));
    if (!asked.length) return new Map();
    const answer = await call("/v3/kv/txn", { success: asked.map(({ key, value }) => ({
      request_txn: {
        compare: [{ target: "VALUE", result: "EQUAL", key: toBase64(key), value: toBase64(value) }],
        failure: [{ request_range: { key: toBase64(key), keys_only: true } }],
      },
    })) }, this.signal);
    return new Map(asked.map((one, i) => [one, answer.responses[i].response_txn]));
  }

  /** @param {Entry} one @param {any} told undefined where it couldn't be asked for */
  #take(one, told) {
    const kv = told?.responses?.[0]?.response_range?.kvs?.[0];
    const mod = Number(kv?.mod_revision ?? 0);
    if (kv?.lease) this.sum.storedLeases++;
    const state = !told ? "refused" : told.succeeded ? "same" : mod ? "changed" : "fresh";
    if (one.omitted) this.#responses.add(one.omitted);
    if (one.omitted && state === "changed") this.#omitted.push({ at: this.#found.length, entry: one });
    else this.#count(one, state);
    this.#found.push(state === "refused" || state === "same" ? SKIP : mod);
  }

  /** @param {Entry} entry @param {State} state */
  #count({ source, key, value, lease }, state) {
    this.sum.keys++;
    if (lease !== "0") this.sum.leased++;
    if (++this.sum[state] > SAMPLES) return;
    this.samples.push({ source, key, state, value: glimpse(value.slice(0, SAMPLE_BYTES)) });
  }

  /** @param {How} how @returns {AsyncGenerator<import("./many.js").Part>} */
  async* #parts({ overwrite, leases }) {
    let at = 0;
    const again = new ImportFile(this.source.file, this.source.options);
    for await (const { key, value, lease, bytes } of again.entries(this.signal)) {
      const mod = this.#found[at++];
      if (mod === SKIP || (mod && !overwrite) || (lease !== "0" && leases === "skip")) continue;
      yield {
        key, bytes, when: [{ key, target: "mod", is: "=", value: mod }],
        then: [{ put: key, value, lease: leases === "keep" ? lease : "0" }],
      };
    }
  }

  /** @param {How} how */
  async run(how) {
    await writeMany(this.#parts(how), this.signal, (done, changed) => {
      this.written += done.length;
      this.changed.push(...changed);
      this.onstep();
    });
  }
}
