// Finds the applications among the users, and the state of their certificates.
import { isClusterUser, recordOf } from "./records.js";

/** @typedef {import("./records.js").Certificate} Certificate */
/** @typedef {import("./rights.js").Grant} Grant */
/**
 * @typedef {{name: string, grants: Grant[], certificate?: Certificate, revocation?: bigint}} Application
 * `revocation`: certificates with a lower number are revoked
 */

const WARNING_MS = 30 * 86400 * 1000;

/** @param {Certificate} a @param {Certificate} b */
const supersedes = (a, b) => (a.number === b.number ? a.until > b.until : a.number > b.number);

/** Joins the grants of one range, which several roles may give. @param {Grant[]} grants @returns {Grant[]} */
function joinGrants(grants) {
  /** @type {Map<string, Grant>} */
  const ranges = new Map();
  for (const grant of grants) {
    const range = JSON.stringify([grant.key, grant.end]);
    const type = (ranges.get(range) ?? grant).type === grant.type ? grant.type : "READWRITE";
    ranges.set(range, { ...grant, type });
  }
  return [...ranges.values()];
}

/**
 * An application is a user that neither has the root role nor is one of the cluster's own.
 * @param {Pick<import("./rights.js").Rights, "users" | "records">} rights
 * @returns {Application[]}
 */
export function applications({ users, records }) {
  /** @type {Map<string, Application>} */
  const found = new Map();
  for (const { name, roles, grants } of users) {
    if (!roles.includes("root") && !isClusterUser(name)) found.set(name, { name, grants: joinGrants(grants) });
  }
  for (const record of records.map(recordOf)) {
    if (record?.kind !== "certificate" && record?.kind !== "revocation") continue;
    const app = found.get(record.user);
    if (!app) continue;
    if (record.kind === "certificate") {
      if (!app.certificate || supersedes(record, app.certificate)) app.certificate = record;
    } else if (app.revocation === undefined || record.number > app.revocation) app.revocation = record.number;
  }
  return [...found.values()];
}

/**
 * A certificate is "expiring" with less than 30 days left, or a third of its lifetime if that is shorter.
 * It is "unknown" if it is revoked, but a restore may have lost the record of its replacement.
 * @param {Application} app @param {number} now milliseconds since 1970
 * @param {{restored?: number, client_cas?: number[]}} [member] as in the session
 * @returns {"none" | "unknown" | "revoked" | "expired" | "untrusted" | "expiring" | "valid"}
 */
export function certificateState({ certificate, revocation }, now, member = {}) {
  const { restored = 0, client_cas: cas = [] } = member;
  if (!certificate) return "none";
  const { number, from, until, ca } = certificate;
  if (revocation !== undefined && number < revocation) return revocation < restored ? "unknown" : "revoked";
  if (until < now) return "expired";
  if (ca !== 0 && cas.length > 0 && !cas.includes(ca)) return "untrusted";
  return until - now < Math.min(WARNING_MS, (until - from) / 3) ? "expiring" : "valid";
}
