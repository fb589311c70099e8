// Users, roles, and the ranges of keys that roles cover.
import { call } from "../core/api.js";
import { prefixEnd, show, toBase64 } from "../core/bytes.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/**
 * @typedef {{type: "READ" | "WRITE" | "READWRITE", key: Bytes, end: Bytes}} Grant end "": that key alone; "\0": all from there on
 * @typedef {{name: string, roles: string[]}} User
 * @typedef {{name: string, grants: Grant[]}} Role
 * @typedef {{enabled: boolean, users: User[], roles: Role[], cut: boolean}} Rights `cut`: there are more than MOST
 */

export const MOST = 200; // users and roles that are asked for one by one

/** @param {AbortSignal} signal @returns {Promise<Rights>} */
export async function rights(signal) {
  const [status, users, roles] = await Promise.all([
    call("/v3/auth/status", {}, signal), call("/v3/auth/user/list", {}, signal),
    call("/v3/auth/role/list", {}, signal),
  ]);
  return {
    enabled: status.enabled ?? false, cut: Math.max(users.users?.length ?? 0, roles.roles?.length ?? 0) > MOST,
    users: await Promise.all((users.users ?? []).slice(0, MOST).map(async (/** @type {string} */ name) => ({
      name, roles: (await call("/v3/auth/user/get", { name }, signal)).roles ?? [],
    }))),
    roles: await Promise.all((roles.roles ?? []).slice(0, MOST).map(async (/** @type {string} */ role) => ({
      name: role, grants: (
        (await call("/v3/auth/role/get", { role }, signal)).perm ?? []
      ).map((/** @type {any} */ one) => ({
        type: one.permType ?? "READ", key: atob(one.key ?? ""), end: atob(one.range_end ?? ""),
      })),
    }))),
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
