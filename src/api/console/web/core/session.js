// Who uses the page, what they may, and which member and cluster answers.
import { call, own, token, link } from "./api.js";
import { prefixEnd, unnamed } from "./bytes.js";
import { again } from "./shortcuts.js";

/**
 * @typedef {{server: string, version: string, chorad: string, cluster: string, member: string, name: string, leader: string,
 *   rev: number, compacted: number, auth: boolean, user: string, root: boolean, readOnly: boolean,
 *   maxTxnOps: number, maxRequestBytes: number, quota: number, alarms: string[], known: boolean,
 *   read?: any[], write?: any[], now?: number, restored?: number, client_cas?: number[]}} Session
 * `read`, `write`: the ranges that the user may read, and write. `now`: the member's clock at the last refresh
 * `restored`: the time of the last restore or recovery. `client_cas`: the IDs of the CAs that the member trusts
 */

/** @type {Session} */
export const session = {
  server: "", version: "", chorad: "", cluster: "", member: "", name: "", leader: "", rev: 0, compacted: 0,
  auth: false, user: "", root: true, readOnly: false, maxTxnOps: 128, maxRequestBytes: 1572864, quota: 0, alarms: [],
  known: false,
};

/** @param {any[] | undefined} ranges @param {string} key */
function covered(ranges, key) {
  // Whoever has to log in again finds what was under way.
  if (session.root || !ranges || (session.auth && !session.user)) return true;
  return ranges.some((range) => {
    const [from, end] = [unnamed(range, "k") ?? "", unnamed(range, "end")];
    return end === undefined ? key === from : key >= from && (end === "\0" || key < end);
  });
}

/**
 * Whether the user may write a key, as far as is known: the server has the last word.
 * @param {string} key
 */
export const mayWrite = (key) => !session.readOnly && covered(session.write, key);
/** @param {string} key */
export const mayRead = (key) => covered(session.read, key);

/**
 * How many of the possible keys with a prefix the user may read. The server merges adjacent ranges.
 * @param {string} prefix
 * @returns {"all" | "some" | "none"}
 */
export function readableUnder(prefix) {
  if (session.root || !session.read || !session.user) return "all";
  const isBefore = (/** @type {string} */ key, /** @type {string} */ end) => end === "\0" || key < end;
  const [first, end] = [prefix || "\0", prefixEnd(prefix)];
  for (const range of session.read) {
    const from = unnamed(range, "k") ?? "";
    const to = unnamed(range, "end") ?? from + "\0";
    if (!isBefore(from, end) || !isBefore(first, to)) continue;
    return from <= first && (to === "\0" || (end !== "\0" && end <= to)) ? "all" : "some";
  }
  return "none";
}

/**
 * The same where a change is to begin: without a leader none is taken, and what is being
 * written already stays.
 * @param {string} key
 */
export const mayBegin = (key) => !link.local && mayWrite(key);

/** Whether the user may look after the cluster. */
export const mayManage = () => session.root && !session.readOnly;

const USER = "chorad.user";

/** What etcd's own API tells: another server, or one without the console's endpoints. */
async function ask() {
  const status = await call("/v3/maintenance/status");
  const self = status.header.member_id;
  const [members, auth] = await Promise.all([
    call("/v3/cluster/member/list", { linearizable: false }).catch(() => ({})),
    call("/v3/auth/status").catch(() => ({})),
  ]);
  return {
    server: "etcd", version: status.version, cluster: status.header.cluster_id, member: self,
    name: (members.members ?? []).find((/** @type {any} */ m) => m.ID === self)?.name ?? "",
    alarms: alarmsOf(status), leader: status.leader ?? "0", rev: Number(status.header.revision ?? 0),
    auth: auth.enabled ?? false, user: sessionStorage.getItem(USER) ?? "",
    root: !auth.enabled || sessionStorage.getItem(USER) === "root",
  };
}

/**
 * The alarms, as a member's status has them.
 * @param {any} status
 * @returns {string[]}
 */
const alarmsOf = (status) => (status.errors ?? []).map(
  (/** @type {string} */ text) => /alarm:(\w+)/.exec(text)?.[1] ?? "",
);

/** Who it is, and what they may. */
const rights = () => JSON.stringify([session.user, session.root, session.read, session.write]);

/** Looks again; throws what `call` does. */
export async function refresh() {
  const before = session.known && session.user && rights();
  const told = await own("session");
  if (told) {
    session.alarms = alarmsOf(await call("/v3/maintenance/status").catch(() => ({})));
    const { read_only, max_txn_ops, max_request_bytes, ...same } = told;
    Object.assign(session, { user: "" }, same, {
      readOnly: read_only ?? false, maxTxnOps: max_txn_ops ?? 128,
      maxRequestBytes: max_request_bytes ?? session.maxRequestBytes,
    });
  } else {
    Object.assign(session, await ask());
  }
  session.known = true;
  const local = session.leader === "0";
  // What is shown may be what the user may no longer see.
  if (link.local !== local || (before && session.user && before !== rights())) {
    link.local = local;
    again();
  }
  if (session.auth && !session.user) link.onlogin(); // no token, or one that has ended
}

export const TYPED = "chorad.typed"; // lines of the page Query
export const TYPES = "chorad.types"; // descriptors of messages, and which keys have them

/** Nothing that a user has read, typed or been answered is left for the next one. */
function leave() {
  sessionStorage.clear();
  for (const name of [TYPED, TYPES, TYPES + ".of"]) localStorage.removeItem(name);
  location.reload();
}

/** @param {string} name @param {string} password */
export async function login(name, password) {
  const answer = await call("/v3/auth/authenticate", { name, password });
  const before = sessionStorage.getItem(USER) ?? name;
  if (before !== name) leave();
  token.set(answer.token);
  sessionStorage.setItem(USER, name);
  if (before === name) await refresh();
}

export const logout = leave;
