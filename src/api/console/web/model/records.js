// Parses the records that chorad stores as roles without permissions, and the names of the
// cluster's own users.

/**
 * @typedef {{kind: "certificate", user: string, number: bigint, from: number, until: number, gateway: boolean, ca: number}} Certificate
 * `from` and `until` are in milliseconds since 1970. `ca` is 0 if the issuer is unknown.
 * @typedef {{kind: "revocation", user: string, number: bigint}} Revocation
 * @typedef {{kind: "peer", user: string} | {kind: "limit"} | Certificate | Revocation} RoleRecord
 */

/**
 * A user's name may contain colons, so the fields are counted from the right.
 * @param {string} role
 * @returns {RoleRecord | undefined} undefined for an ordinary role
 */
export function recordOf(role) {
  const issued = /^client-cert:(.+):(\d+):(\d+):(\d+):(user|gateway)(?::(\d+))?$/s.exec(role);
  if (issued) {
    const [, user, number, from, until, kind, ca] = issued;
    return {
      kind: "certificate", user, number: BigInt(number), from: Number(from) * 1000, until: Number(until) * 1000,
      gateway: kind === "gateway", ca: Number(ca ?? 0),
    };
  }
  const revoked = /^revoked-client:(.+):(\d+)$/s.exec(role);
  if (revoked) return { kind: "revocation", user: revoked[1], number: BigInt(revoked[2]) };
  const peer = /^revoked-peer:(.+)$/s.exec(role);
  if (peer) return { kind: "peer", user: peer[1] };
  return /^space-limit:.*=\d+(:each)?$/.test(role) ? { kind: "limit" } : undefined;
}

/**
 * The NAME of a managed host's identity, "member:NAME:ID", as in host_identity_parse.
 * @param {string} user
 * @returns {string | undefined} undefined for any other user
 */
export const hostOf = (user) => /^member:([^:]{1,40}):[0-9a-f]{1,16}$/.exec(user)?.[1];

/** Whether the cluster needs this user, with the root role. @param {string} user */
export const isClusterUser = (user) => user === "root" || hostOf(user) !== undefined;
