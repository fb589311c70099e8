// Calls to the server: JSON in and out, the user's token on each. etcd's paths
// are /v3/..., the console's own /console/v1/...
import { fromBase64, toBase64 } from "./bytes.js";

/** @typedef {import("./bytes.js").Bytes} Bytes */

// A JWT ends with the first change of users or roles after it.
const NEEDS_LOGIN = /invalid auth token|user name is empty|auth token is not provided|token is expired|revision of auth store is old/;

/** An answer that is an error, with gRPC's code; 0 where no answer came. */
export class Failure extends Error {
  /** @param {number} code @param {string} message @param {number} [status] */
  constructor(code, message, status = 0) {
    super(message);
    this.code = code;
    this.status = status;
  }
  get offline() { return this.status === 0; }
  get needsLogin() { return this.code === 16 || NEEDS_LOGIN.test(this.message); }
  /** The server doesn't know this path. */
  get missing() {
    return this.status === 501 || this.status === 405 ||
      (this.status === 404 && (this.code !== 5 || this.message === "Not Found"));
  }
}

const TOKEN = "chorad.token";
/** What the rest of the page wants to know of the calls. */
export const link = {
  /** Without a leader only this member's own data can be read. */
  local: false,
  /** Set while the member repairs its store or waits to rejoin. @type {{message: string, repair_percent?: number} | undefined} */
  standby: undefined,
  /** Called when a token is missing or no longer good. */
  onlogin: () => {},
  /** Called with false when no answer came, true with the next that did. */
  onreach: (/** @type {boolean} */ reached) => {},
};

export const token = {
  get: () => sessionStorage.getItem(TOKEN) ?? "",
  /** @param {string} value */
  set: (value) => (value ? sessionStorage.setItem(TOKEN, value) : sessionStorage.removeItem(TOKEN)),
};

/** @param {Response} answer */
async function failureOf(answer) {
  const text = await answer.text();
  try {
    const { code, message, standby, repair_percent } = JSON.parse(text);
    if (standby) link.standby = { message, repair_percent };
    if (message !== undefined) return new Failure(code ?? 2, message, answer.status);
  } catch { /* not the gateway's JSON: a proxy, or another server */ }
  return new Failure(-1, text.trim().slice(0, 300) || answer.statusText, answer.status);
}

/**
 * The open answer to a POST; throws a Failure for all but 200.
 * @param {string} path @param {unknown} body a string is sent as it is @param {AbortSignal} [signal]
 */
export async function open(path, body, signal) {
  /** @type {Record<string, string>} */
  const headers = { "Content-Type": "application/json" };
  if (token.get()) headers.Authorization = token.get();
  let answer;
  try {
    answer = await fetch(path, {
      method: "POST", headers, body: typeof body === "string" ? body : JSON.stringify(body), signal,
      cache: "no-store", credentials: "omit",
    });
  } catch (error) {
    if (signal?.aborted) throw error;
    link.standby = undefined;
    link.onreach(false);
    throw new Failure(14, "no response from the server");
  }
  link.standby = undefined;
  const failure = answer.ok ? undefined : await failureOf(answer);
  link.onreach(!link.standby);
  if (!failure) return answer;
  if (failure.needsLogin) link.onlogin();
  throw failure;
}

/** @param {string} path @param {unknown} [body] @param {AbortSignal} [signal] @returns {Promise<any>} */
export async function call(path, body = {}, signal) {
  const answer = await open(path, body, signal);
  return answer.json();
}

const absent = new Set();

/**
 * Whether the server has this endpoint of the console, as far as is known.
 * @param {string} name
 */
export const has = (name) => !absent.has(name);
/** @param {string} name */
export const lacks = (name) => absent.add(name);

/**
 * A call of the console's own. Undefined where this server lacks the endpoint:
 * then the caller does with etcd's API what can honestly be done.
 * @param {string} name @param {unknown} [body] @param {AbortSignal} [signal] @returns {Promise<any>}
 */
export async function own(name, body = {}, signal) {
  if (absent.has(name)) return undefined;
  try {
    return await call("/console/v1/" + name, body, signal);
  } catch (error) {
    if (!(error instanceof Failure) || !error.missing) throw error;
    absent.add(name);
    return undefined;
  }
}

/** @typedef {{key: Bytes, value: Bytes, mod: number, created: number, version: number, lease: string}} KeyValue */
/** @typedef {{key: Bytes, end?: Bytes, limit?: number, rev?: number, keysOnly?: boolean, countOnly?: boolean}} RangeOptions */
/** @typedef {{rev: number, count: number, more: boolean, kvs: KeyValue[]}} RangeAnswer */

/** @param {any} kv @returns {KeyValue} */
export const keyValue = (kv) => ({
  key: fromBase64(kv.key),
  value: fromBase64(kv.value),
  mod: Number(kv.mod_revision ?? 0),
  created: Number(kv.create_revision ?? 0),
  version: Number(kv.version ?? 0),
  lease: kv.lease ?? "0",
});

/** @param {RangeOptions} options */
export const rangeRequest = (options) => ({
  key: toBase64(options.key),
  range_end: options.end === undefined ? undefined : toBase64(options.end),
  limit: options.limit,
  revision: options.rev || undefined,
  keys_only: options.keysOnly || undefined,
  count_only: options.countOnly || undefined,
  serializable: link.local || undefined,
});

/** @param {any} answer @returns {RangeAnswer} */
export const rangeAnswer = (answer) => ({
  rev: Number(answer.header?.revision ?? 0),
  count: Number(answer.count ?? 0),
  more: answer.more ?? false,
  kvs: (answer.kvs ?? []).map(keyValue),
});

/** @param {RangeOptions} options @param {AbortSignal} [signal] */
export async function range(options, signal) {
  return rangeAnswer(await call("/v3/kv/range", rangeRequest(options), signal));
}
