// `check perf` of etcdctl: its small load, its bounds, its words. What it wrote is deleted.
import { call } from "../core/api.js";
import { fromText, prefixEnd, toBase64 } from "../core/bytes.js";

const [RATE, SECONDS, CLIENTS, SIZE] = [150, 60, 50, 1024];
const [SLOWEST, SPREAD] = [0.5, 0.1]; // seconds
const REPORT = 2000; // milliseconds

const sleep = (/** @type {number} */ ms) => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * Writes at an even rate until the time is over, and gives how long each took.
 * @param {string} prefix @param {AbortSignal} signal @param {(text: string) => void} say
 */
async function load(prefix, signal, say) {
  const value = toBase64("v".repeat(SIZE));
  /** @type {number[]} */
  const took = [];
  /** @type {Set<Promise<void>>} */
  const open = new Set();
  /** @type {unknown} */
  let failure;
  const begin = performance.now();
  let reported = begin;
  for (let i = 0; i < RATE * SECONDS && !signal.aborted && !failure; i++) {
    const early = begin + (i * 1000) / RATE - performance.now();
    if (early > 0) await sleep(early);
    if (open.size >= CLIENTS) await Promise.race(open);
    const from = performance.now();
    // None is cut off: the server might yet write it, behind the deletion of all.
    const write = call("/v3/kv/put", { key: toBase64(prefix + i), value })
      .then(() => { took.push((performance.now() - from) / 1000); }, (error) => { failure ??= error; })
      .finally(() => open.delete(write));
    open.add(write);
    if (from - reported > REPORT) {
      reported = from;
      say(`${took.length} writes`);
    }
  }
  await Promise.all(open);
  if (failure) throw failure;
  return { took, seconds: (performance.now() - begin) / 1000 };
}

/**
 * @param {import("./words.js").Arguments} given
 * @param {AbortSignal} signal
 * @param {(rows: string[][]) => void} onrows
 */
export async function checkPerf({ flags }, signal, onrows) {
  const say = (/** @type {string} */ text) => onrows([[text]]);
  const prefix = String(flags.prefix ?? fromText("/etcdctl-check-perf/"));
  const range = { key: toBase64(prefix), range_end: toBase64(prefixEnd(prefix)) };
  if (Number((await call("/v3/kv/range", { ...range, count_only: true })).count ?? 0)) {
    throw new Error(`prefix "${prefix}" already has keys, which the check would delete: choose another with --prefix`);
  }
  let passed = true;
  const judge = (/** @type {boolean} */ good, /** @type {string} */ text) => {
    passed &&= good;
    say(`${good ? "PASS" : "FAIL"}: ${text}`);
  };
  try {
    const { took, seconds } = await load(prefix, signal, say);
    if (signal.aborted) return;
    const mean = took.reduce((sum, one) => sum + one, 0) / took.length;
    const spread = Math.sqrt(took.reduce((sum, one) => sum + (one - mean) ** 2, 0) / took.length);
    const slowest = took.reduce((most, one) => Math.max(most, one), 0);
    const rate = Math.round(took.length / seconds);
    judge(rate >= RATE * 0.9, `Throughput is ${rate} writes/s`);
    judge(slowest <= SLOWEST, `Slowest request took ${slowest.toFixed(6)}s`);
    judge(spread <= SPREAD, `Stddev is ${spread.toFixed(6)}s`);
    say(passed ? "PASS" : "FAIL");
  } finally {
    const { header } = await call("/v3/kv/deleterange", range);
    if (flags["auto-compact"]) {
      await call("/v3/kv/compaction", { revision: header.revision, physical: true });
      say(`Compacted with revision ${header.revision}`);
    }
    if (flags["auto-defrag"]) {
      await call("/v3/maintenance/defragment");
      say(`Defragmented "${location.host}"`);
    }
  }
}
