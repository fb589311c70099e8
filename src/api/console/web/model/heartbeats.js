// Recognizes heartbeats among the deletes that only the audit logs still have. The member does
// that for the changes in its store (heartbeat.h), but a record does not show a key's lease.

/** @typedef {import("./authors.js").LoggedChange} LoggedChange */

const HEARTBEAT_CHANGES = 5;
const HOUR_MS = 3600000;

/** The keys of one lock differ only in the lease ID at their end. @param {LoggedChange} change */
const seriesOf = ({ key }) => key.replace(/\/[0-9a-f]{12,16}$/, "/");

/**
 * Drops the ends of leases, and each series of more than five deletes of a key or lock in an hour.
 * @param {LoggedChange[]} deletes the newest first
 * @param {Map<number, import("./authors.js").AuditRecord | null>} records
 */
export function withoutHeartbeats(deletes, records) {
  /** @type {Map<string, number[]>} */
  const revisions = new Map();
  for (const one of deletes) {
    const revs = revisions.get(seriesOf(one)) ?? [];
    if (revs.at(-1) !== one.mod) revs.push(one.mod);
    revisions.set(seriesOf(one), revs);
  }
  const timeOf = (/** @type {number} */ rev) => records.get(rev)?.time ?? 0;
  const repeated = new Set([...revisions].filter(([, revs]) => (
    revs.length > HEARTBEAT_CHANGES && timeOf(revs[0]) - timeOf(revs[HEARTBEAT_CHANGES]) < HOUR_MS
  )).map(([series]) => series));
  return deletes.filter((one) => !repeated.has(seriesOf(one)) && !/^Lease(Expiry|Revoke)$|^(Unlock|Resign)$/.test(records.get(one.mod)?.method ?? ""));
}
