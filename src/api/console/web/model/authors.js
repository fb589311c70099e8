// Finds in the audit logs who made the changes that a page lists.
//
// A search covers the newest 1,000 puts and deletes up to a revision, and the member runs one
// search at a time. So a page lists its changes first, and then asks for all of them together.
// A response may also have records at or below its `next`, but proves no absence there.
import { own } from "../core/api.js";
import { named, unnamed } from "../core/bytes.js";
import { session } from "../core/session.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/**
 * `keys` is present if the revision is compacted.
 * @typedef {{mod: number, time: number, user: string, address: string, method: string, keys?: any[]}} AuditRecord
 * @typedef {{id: string, name: string, error?: string, gaps?: boolean}} Member
 * @typedef {{key: Bytes, end?: Bytes, mod: number, deleted: boolean}} LoggedChange
 */

const LIMIT = 1000;

export class Authors {
  /** @type {Map<number, AuditRecord | null>} null: the search has found no record */ records = new Map();
  /** @type {Member[]} */ members = [];
  /** @type {unknown} */ failure;
  /** @type {number[]} */ #wanted = [];
  #compacted = 0;
  #control = new AbortController();
  isSearching = false;

  /**
   * @param {{key?: Bytes, prefix?: Bytes}} scope @param {() => void} onchange
   * @param {number} [searches] the most for one call of `find`. Each covers at least one wanted revision.
   */
  constructor({ key, prefix = "" }, onchange, searches = 3) {
    this.searches = searches;
    this.scope = key ? named("key", key) : named("prefix", prefix);
    this.onchange = onchange;
  }

  close() { this.#control.abort(); }

  /** Whether no member writes an audit log. */
  get isOff() {
    return this.members.length > 0 && this.members.every(({ error }) => error?.includes("--audit-log"));
  }

  /** The wanted revisions that no search has covered yet. */
  get pending() {
    return [...this.#wanted, this.#compacted].filter((rev) => rev > 0 && !this.records.has(rev));
  }

  /** Whether a search has covered a wanted revision, and found no record of it. */
  get lacksRecord() { return this.#wanted.some((rev) => this.records.get(rev) === null); }

  /**
   * Looks up the revisions, the newest first. It never rejects.
   * @param {number[]} [revisions] all that the page lists; by default, those of the last call
   * @param {number} [compacted] also looks for the changes up to this revision; see `changesUntil`
   */
  async find(revisions = this.#wanted, compacted = this.#compacted) {
    [this.#wanted, this.#compacted] = [revisions, compacted];
    if (this.isSearching || !session.root) return;
    [this.isSearching, this.failure] = [true, undefined];
    try {
      for (let i = 0; i < this.searches && !this.isOff && this.pending.length; i++) await this.#search();
    } catch (error) {
      this.failure = error;
    }
    this.isSearching = false;
    this.onchange();
  }

  async #search() {
    const { pending } = this;
    const from = this.#compacted ? 0 : Math.min(...pending);
    const query = { ...this.scope, from, to: Math.max(...pending), limit: LIMIT };
    const { items = [], members = [], next = 0 } = await own("audit", query, this.#control.signal) ?? {};
    this.members = members;
    for (const rev of pending) if (rev > next) this.records.set(rev, null);
    for (const record of items) this.records.set(record.mod, record);
    this.onchange();
  }

  /** Frees the records of the revisions that are no longer wanted. */
  prune() {
    const wanted = new Set(this.#wanted);
    for (const rev of this.records.keys()) if (!wanted.has(rev)) this.records.delete(rev);
  }

  /**
   * The changes up to a compacted revision that the searches have found, the newest first.
   * @param {number} compacted @returns {LoggedChange[]}
   */
  changesUntil(compacted) {
    return [...this.records].filter(([mod]) => mod <= compacted).flatMap(([mod, record]) => (record?.keys ?? []).map(
      (one) => ({ key: unnamed(one, "k") ?? "", end: unnamed(one, "end"), mod, deleted: one.op === "delete" }),
    )).sort((a, b) => b.mod - a.mod);
  }
}
