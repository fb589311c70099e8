// Users, roles, and the ranges of keys that roles cover.
import { call } from "../core/api.js";
import { prefixEnd, show, toBase64 } from "../core/bytes.js";
import { recordOf } from "./records.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/**
 * @typedef {{type: "READ" | "WRITE" | "READWRITE", key: Bytes, end: Bytes}} Grant end "": that key alone; "\0": all from there on
 * @typedef {{name: string, roles: string[], grants: Grant[]}} User
 * @typedef {{name: string, grants: Grant[]}} Role
 * @typedef {{enabled: boolean, users: User[], roles: Role[], records: string[], cut: boolean}} Rights
 * `records`: the roles that records.js parses, which are not in `roles`. `cut`: there are more than MOST
 */

export const MOST = 200; // users and roles that are asked for one by one

/** @param {string} role @param {AbortSignal} signal @returns {Promise<Grant[]>} */
async function grantsOf(role, signal) {
  const { perm = [] } = await call("/v3/auth/role/get", { role }, signal);
  return perm.map((/** @type {any} */ one) => ({
    type: one.permType ?? "READ", key: atob(one.key ?? ""), end: atob(one.range_end ?? ""),
  }));
}

/** @param {AbortSignal} signal @returns {Promise<Rights>} */
export async function rights(signal) {
  /** @type {[{enabled?: boolean}, {users?: string[]}, {roles?: string[]}]} */
  const [{ enabled = false }, { users: userNames = [] }, { roles: stored = [] }] = await Promise.all([
    call("/v3/auth/status", {}, signal), call("/v3/auth/user/list", {}, signal),
    call("/v3/auth/role/list", {}, signal),
  ]);
  const roleNames = stored.filter((role) => !recordOf(role));
  const shown = roleNames.slice(0, MOST);
  /** @type {{name: string, roles: string[]}[]} */
  const users = await Promise.all(userNames.slice(0, MOST).map(async (name) => ({
    name, roles: (await call("/v3/auth/user/get", { name }, signal)).roles ?? [],
  })));

  // A user's role need not be among those shown. The root role can be granted without existing.
  const held = users.flatMap((user) => user.roles).filter((role) => stored.includes(role));
  const grants = new Map(await Promise.all([...new Set([...shown, ...held])].map(
    async (role) => /** @type {[string, Grant[]]} */ ([role, await grantsOf(role, signal)]),
  )));
  return {
    enabled, cut: Math.max(userNames.length, roleNames.length) > MOST,
    users: users.map((user) => ({ ...user, grants: user.roles.flatMap((role) => grants.get(role) ?? []) })),
    roles: shown.map((name) => ({ name, grants: grants.get(name) ?? [] })),
    records: stored.filter(recordOf),
  };
}

/**
 * A range in words: "/app/…" for a prefix.
 * @param {{key: Bytes, end: Bytes}} range
 */
export function rangeWords({ key, end }) {
  if (!end) return show(key);
  if (end === "\0") return key === "\0" || !key ? "all keys" : `${show(key)} and all later keys`;
  return prefixEnd(key) === end ? `${show(key)}…` : `${show(key)} to ${show(end)}`;
}

/** @param {{role: string, key: Bytes, prefix: boolean, type: string}} grant */
export const grant = ({ role, key, prefix, type }) => call("/v3/auth/role/grant", {
  name: role,
  perm: {
    permType: type, key: toBase64(prefix && !key ? "\0" : key),
    range_end: prefix ? toBase64(key ? prefixEnd(key) : "\0") : undefined,
  },
});

/** @param {string} role @param {Grant} one */
export const revoke = (role, one) => call(
  "/v3/auth/role/revoke",
  { role, key: toBase64(one.key), range_end: one.end ? toBase64(one.end) : undefined },
);
