// Computes the cluster's health from the status of its members.

/** @typedef {import("./members.js").Member} Member */
/**
 * @typedef {object} Health
 * @property {number} voters
 * @property {number} healthy voters that responded to the status poll
 * @property {number} spare further failures that the quorum survives; negative without a quorum
 * @property {Member[]} down voters that did not respond
 */

/** Learners are ignored, because they do not count toward the quorum. @param {Member[]} members @returns {Health} */
export function healthOf(members) {
  const voters = members.filter((member) => !member.learner);
  const down = voters.filter((member) => member.reachable === false);
  const healthy = voters.length - down.length;
  return { voters: voters.length, healthy, spare: healthy - (Math.floor(voters.length / 2) + 1), down };
}
