// Defines the labels of the Leases page. They are loaded with it, which keeps the first load small.
import { number } from "./model/units.js";
import { count } from "./texts.js";

export const leaseTexts = {
  id: "ID",
  left: "Remaining",
  of: "TTL",
  keys: "Keys",
  none: "There are no leases.",
  what: "A lease expires unless it is renewed within its TTL. Keys attached to it are then deleted.",
  noKeys: "no keys",
  more: (/** @type {number} */ n) => `${number(n)} more`,
  first: (/** @type {number} */ n) => `Showing the first ${number(n)} leases.`,
  grant: "New lease",
  seconds: "TTL in seconds",
  grantAbout: "Attach keys to the lease by its ID. The lease expires unless it is renewed.",
  granted: (/** @type {string} */ lease) => `Lease ${lease} granted`,
  keep: "Renew",
  keepAbout: "Reset the remaining time to the full TTL",
  kept: "Renewed",
  revoke: "Revoke",
  revokeTitle: (/** @type {string} */ lease) => `Revoke ${lease}?`,
  revokeAbout: (/** @type {number} */ n) => (
    n ? `${count(n, "key")} attached to this lease will be deleted.` : "No keys are attached to this lease."
  ),
};
