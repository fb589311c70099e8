// Many writes, in transactions as large as the server takes. What has changed since it
// was looked at is left alone, and stops none of the others.
import { call } from "../core/api.js";
import { session } from "../core/session.js";
import { request } from "./change.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/** @typedef {import("./change.js").Condition} Condition */
/**
 * One key's part. `bytes`: of its keys and its value.
 * @typedef {{key: Bytes, when: Condition[], then: import("./change.js").Step[], bytes: number}} Part
 */

const AT_ONCE = 4; // requests
const AROUND = 64; // bytes of a request that each step takes beside its keys and value

/**
 * Groups that fit into a request each.
 * @template {{bytes: number}} T
 * @param {AsyncIterable<T> | Iterable<T>} parts
 * @param {{ops: (part: T) => number, keys?: (part: T) => Bytes[]}} of `keys`: of which none may come twice
 */
export async function* groups(parts, { ops, keys = () => [] }) {
  /** @type {T[]} */
  let some = [];
  let [steps, bytes, touched] = [0, 0, new Set()];
  for await (const part of parts) {
    const its = keys(part);
    steps += ops(part);
    bytes += part.bytes + AROUND * ops(part);
    if (some.length && (
      steps >= session.maxTxnOps || bytes > session.maxRequestBytes / 2 || its.some((key) => touched.has(key))
    )) {
      yield some;
      [some, steps, bytes, touched] = [[], ops(part), part.bytes + AROUND * ops(part), new Set()];
    }
    some.push(part);
    for (const key of its) touched.add(key);
  }
  if (some.length) yield some;
}

/**
 * Asks for several at a time, as each has a way to go; the answers are taken in order.
 * What fails ends it when those behind have been taken, too.
 * @template T, A
 * @param {AsyncIterable<T>} all
 * @param {(one: T) => Promise<A>} run
 * @param {(one: T, answer: A) => void} take
 */
export async function each(all, run, take) {
  /** @type {{one: T, answer: Promise<A>}[]} */
  const waiting = [];
  /** @type {unknown[]} */
  const failures = [];
  const takeNext = async () => {
    const [{ one, answer }] = waiting.splice(0, 1);
    await answer.then((told) => take(one, told)).catch((error) => failures.push(error));
  };
  for await (const one of all) {
    const answer = run(one);
    answer.catch(() => {}); // it is heard in its turn
    waiting.push({ one, answer });
    if (waiting.length === AT_ONCE) await takeNext();
    if (failures.length) break;
  }
  while (waiting.length) await takeNext();
  if (failures.length) throw failures[0];
}

/** @param {Condition} condition @param {any} answer */
function holds({ value }, answer) {
  const kv = answer.response_range?.kvs?.[0];
  return kv ? kv.mod_revision === String(value) : value === 0;
}

/**
 * Writes a group. Gives the parts that weren't, as their keys have changed.
 * @param {Part[]} parts
 * @param {AbortSignal} signal
 */
async function writeGroup(parts, signal) {
  /** @type {Part[]} */
  const changed = [];
  for (let left = parts; left.length;) {
    const body = request({ when: left.flatMap((part) => part.when), then: left.flatMap((part) => part.then) });
    for (const one of body.failure) Object.assign(one.request_range, { keys_only: true });
    const answer = await call("/v3/kv/txn", body, signal);
    if (answer.succeeded) break;
    let at = 0;
    left = left.filter((part) => {
      const its = answer.responses.slice(at, at += part.when.length);
      const same = part.when.every((condition, i) => holds(condition, its[i]));
      if (!same) changed.push(part);
      return same;
    });
  }
  return changed;
}

/**
 * @param {AsyncIterable<Part> | Iterable<Part>} parts
 * @param {AbortSignal} signal
 * @param {(done: Bytes[], changed: Bytes[]) => void} onstep which were written, and which weren't
 */
export async function writeMany(parts, signal, onstep) {
  const of = {
    ops: (/** @type {Part} */ part) => Math.max(part.when.length, part.then.length),
    keys: (/** @type {Part} */ part) => part.when.map((condition) => condition.key),
  };
  await each(groups(parts, of), (some) => writeGroup(some, signal), (some, changed) => {
    const done = some.filter((part) => !changed.includes(part));
    onstep(done.map((part) => part.key), changed.map((part) => part.key));
  });
}
