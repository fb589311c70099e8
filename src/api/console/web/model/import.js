// Keys out of a file, against those that are there: first looked at, then written.
import { call } from "../core/api.js";
import { fromBase64, toBase64, unnamed } from "../core/bytes.js";
import { mayRead, mayWrite } from "../core/session.js";
import { Leaves } from "./leaves.js";
import { each, groups, writeMany } from "./many.js";
import { texts } from "../texts.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/** @typedef {{key: Bytes, value: Bytes, lease: string, bytes: number}} Entry */
/**
 * Which keys are wanted, and what stands instead of their beginning.
 * @typedef {{from: Bytes, to: Bytes}} Names
 * @typedef {{overwrite: boolean, leases: "none" | "skip" | "keep"}} How
 */

const [SAME, REFUSED] = [-1, -2];
const HELD = 64 * 1024 * 1024; // characters of one key and its value

/**
 * A key of the file, the number of them at its end, or null for what says neither.
 * @param {string} text
 * @returns {Entry | number | null}
 */
function read(text) {
  const one = JSON.parse(text);
  const key = unnamed(one, "k") ?? (typeof one.key === "string" ? fromBase64(one.key) : undefined);
  if (key === undefined) {
    if (typeof one.keys === "number") return one.keys;
    if (one.cluster_id !== undefined) return null; // the header of etcd's answers
    throw new Error(texts.transfer.noKeys);
  }
  const value = unnamed(one, "v") ?? fromBase64(one.value);
  // etcdctl writes ids as numbers, of which JavaScript has no such long ones.
  const lease = typeof one.lease === "number" ? /"lease":\s*(\d+)/.exec(text)?.[1] : one.lease;
  return { key, value, lease: lease ?? "0", bytes: key.length + value.length };
}

export class Import {
  /** How each key of the file stands: the revision there is, 0 for none, SAME or REFUSED. @type {number[]} */
  #found = [];
  sum = { keys: 0, fresh: 0, changed: 0, same: 0, refused: 0, leased: 0 };
  whole = false;
  progress = 0; // from 0 to 1
  written = 0;
  /** @type {Bytes[]} written by others since the look */ changed = [];

  /**
   * @param {File} file
   * @param {Names} names
   * @param {AbortSignal} signal
   * @param {() => void} onstep
   */
  constructor(file, names, signal, onstep) {
    [this.file, this.names, this.signal, this.onstep] = [file, names, signal, onstep];
  }

  /** The wanted keys, under their new names; little of the file is held at a time. */
  async* #entries() {
    const { from, to } = this.names;
    const leaves = new Leaves();
    const reader = this.file.stream().getReader();
    const decoder = new TextDecoder("utf-8", { fatal: true });
    let [all, told, bytes, isExport] = [0, 0, 0, false];
    for (;;) {
      const { done, value } = await reader.read();
      this.signal.throwIfAborted();
      for (const text of leaves.add(decoder.decode(value, { stream: !done }))) {
        const one = read(text);
        if (typeof one === "number") told += one;
        if (one === null || typeof one === "number") continue;
        all++;
        isExport ||= /^{"k(64)?"/.test(text);
        if (one.key.startsWith(from)) yield { ...one, key: to + one.key.slice(from.length) };
      }
      if (leaves.held > HELD) throw new Error(texts.transfer.noKeys);
      if (done) break;
      bytes += value.length;
      this.progress = bytes / this.file.size;
    }
    this.whole = leaves.whole && (!isExport || told === all);
  }

  /** Finds out what importing would do. */
  async look() {
    await each(groups(this.#entries(), { ops: () => 1 }), (some) => this.#compare(some), (some, told) => {
      for (const one of some) this.#take(one, told.get(one));
      this.onstep();
    });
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
    const found = !told ? REFUSED : told.succeeded ? SAME : Number(kv?.mod_revision ?? 0);
    const { sum } = this;
    this.#found.push(found);
    sum.keys++;
    if (one.lease !== "0") sum.leased++;
    if (found === REFUSED) sum.refused++;
    else if (found === SAME) sum.same++;
    else if (found) sum.changed++;
    else sum.fresh++;
  }

  /** @param {How} how @returns {AsyncGenerator<import("./many.js").Part>} */
  async* #parts({ overwrite, leases }) {
    let at = 0;
    for await (const { key, value, lease, bytes } of this.#entries()) {
      const mod = this.#found[at++];
      if (mod < 0 || (mod && !overwrite) || (lease !== "0" && leases === "skip")) continue;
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
