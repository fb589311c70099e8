// Defines the labels of Changes and of a key's history. They are loaded with those pages, which
// keeps the first load small.
import { number } from "./model/units.js";
import { count } from "./texts.js";

export const changeTexts = {
  title: "Changes",
  recent: "Recent",
  deletes: "Deletes",
  between: "Comparison",
  live: "Live",
  below: "Prefix, e.g. /app/",
  from: "From",
  to: "to",
  go: "Compare",
  spans: { 5: "5 min", 60: "1 hour", 1440: "1 day" },
  known: (/** @type {string} */ time) => `This member has revision timestamps only since ${time}. The comparison starts there.`,
  headings: ["Revision", "Time", "User", "Address", "Change", "Key"],
  range: (/** @type {string} */ key, /** @type {string} */ end) => `keys from ${key} up to ${end}`,
  recentSum: (/** @type {number} */ n, /** @type {boolean} */ more, /** @type {boolean} */ deletesOnly) =>
    (more ? "The newest " : "") + (deletesOnly ? `${count(n, "delete")}.` : `${count(n, "change")}: deletes, and the latest put of each key.`) +
    (more ? " Enter a prefix to see older ones." : ""),
  refresh: "Refresh",
  showHeartbeats: "Show heartbeats",
  heartbeatsHidden: "Heartbeats and locks are hidden.",
  heartbeatsAbout: "Heartbeats are the changes of keys that have a lease, or that are written more than 5 times in an hour.",
  noneButHeartbeats: "No changes, apart from any heartbeats.",
  kinds: { "+": "new", "-": "deleted", "~": "changed" },
  absent: "not created yet",
  same: "same value",
  none: "No changes.",
  sum: (/** @type {number} */ n, /** @type {string} */ from, /** @type {string} */ to) => `${count(n, "key")} changed between ${from} and ${to}`,
  back: "Revert",
  backTitle: (/** @type {number} */ n) => `Revert ${count(n, "key")}?`,
  backAbout: (/** @type {number} */ deleted, /** @type {string} */ from) => `The keys are reset to their values at revision ${from}${deleted ? `; ${count(deleted, "key")} created later ${deleted === 1 ? "is" : "are"} deleted` : ""}. The revert stops if another client changes one of the keys.`,
  backStopped: (/** @type {number} */ n) => `Revert stopped after ${count(n, "key")}: another client changed a key. Compare again to see the remaining changes`,
  backDone: (/** @type {number} */ n) => `${count(n, "key")} reverted`,
  pause: "Pause",
  goOn: (/** @type {number} */ n) => (n ? `Resume (${number(n)} new)` : "Resume"),
  filter: "Filter",
  clear: "Clear",
  seen: (/** @type {number} */ n) => count(n, "change"),
  events: { put: "put", sum: "summary", compacted: "compacted" },
  waiting: "Waiting for changes to",
  summed: (/** @type {number} */ puts, /** @type {number} */ deletes) => `${count(puts, "put")}, ${count(deletes, "delete")}`,
};

export const authorTexts = {
  approximate: "Approximate time",
  noTime: "The time is unknown",
  noRecord: "no record",
  deleted: "deleted",
  expired: "lease expired",
  revoked: "lease revoked",
  deletedOrExpired: "deleted or expired",
  needsRoot: "Users and addresses come from the audit log, which needs the root role.",
  off: "Users and addresses are not recorded. Start the members with --audit-log to record them.",
  memberMissing: (/** @type {string} */ name, /** @type {string} */ why) => `The records of member ${name} are missing: ${why}.`,
  gaps: (/** @type {string} */ name) => `The audit log of member ${name} has gaps.`,
  noRecordAbout: "“no record” means that the store has the change, but the audit logs that were searched do not.",
  failed: (/** @type {string} */ why) => `The audit logs could not be searched: ${why}`,
  findMore: "Look up the remaining users",
};

export const historyTexts = {
  title: "Versions",
  noKey: "Open a key and select History to see its versions.",
  against: "Compare with",
  previous: "Previous version",
  nothing: "No comparison",
  restore: "Restore",
  changed: "changed",
  maybe: (/** @type {string} */ what) => `possibly ${what}`,
  valueGone: "value compacted",
  onlyLogged: "This revision has been compacted. Only the audit log has the change, and it holds no values.",
  inRange: (/** @type {string} */ key, /** @type {string} */ end) =>
    `This revision has been compacted. It changed keys from ${key} up to ${end}, and the audit log does not list them.`,
  deletedHere: "The key was deleted at this revision.",
  restored: (/** @type {number} */ mod, /** @type {number} */ rev) => `Restored the value of revision ${number(mod)} as revision ${number(rev)}`,
  compacted: (/** @type {number} */ rev) => `The revisions before ${number(rev)} have been compacted.`,
  all: "End of history.",
  none: "No versions since the last compaction.",
  gone: "This version has been compacted",
};
