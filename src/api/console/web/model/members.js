// The members, and what a change of them does to the quorum.
import { call, own } from "../core/api.js";
import { remember } from "../core/consoles.js";

/**
 * @typedef {{id: string, name: string, self: boolean, learner: boolean, peer_urls: string[], client_urls: string[],
 *   reachable?: boolean, unreachable_since?: number, rtt_us?: number, repair_percent?: number,
 *   server?: string, version?: string, chorad?: string, role?: string, term?: number, index?: number, applied?: number, rev?: number,
 *   db_size?: number, db_in_use?: number, quota?: number, alarms?: string[], started?: number, console_urls?: string[],
 *   backup?: Backup}} Member
 * @typedef {{state: string, error?: string, url: string, encrypted: boolean, history: string, lag_entries: number,
 *   lag_ms: number, base_time: number, verified_time: number, gaps: number, conflicts: number}} Backup
 * @typedef {{quorum?: boolean, managed?: boolean, now: number, members: Member[], doctor?: import("../pages/doctor.js").Diagnosis}} Cluster
 */

/**
 * By etcd's API: of the others it only tells where they are.
 * @param {AbortSignal} signal
 * @returns {Promise<Cluster>}
 */
async function plainly(signal) {
  const [list, status] = await Promise.all([
    call("/v3/cluster/member/list", { linearizable: false }, signal),
    call("/v3/maintenance/status", {}, signal),
  ]);
  const self = status.header.member_id;
  return {
    now: Date.now(), quorum: (status.leader ?? "0") !== "0",
    members: list.members.map((/** @type {any} */ one) => {
      const about = one.ID !== self ? {} : {
        reachable: true, version: status.version, term: Number(status.raftTerm),
        index: Number(status.raftIndex), applied: Number(status.raftAppliedIndex ?? 0),
        db_size: Number(status.dbSize), db_in_use: Number(status.dbSizeInUse),
        rev: Number(status.header.revision), alarms: [],
      };
      const role = one.isLearner ? "learner" : one.ID === status.leader ? "leader" : one.ID === self ? "follower" : undefined;
      return {
        id: one.ID, name: one.name ?? "", self: one.ID === self, learner: one.isLearner ?? false,
        peer_urls: one.peerURLs ?? [], client_urls: one.clientURLs ?? [], role, ...about
      };
    }),
  };
}

/** @param {AbortSignal} signal @returns {Promise<Cluster>} */
export async function cluster(signal) {
  const all = (await own("cluster", {}, signal)) ?? await plainly(signal);
  remember(all);
  all.members.sort(
    (/** @type {Member} */ a, /** @type {Member} */ b) => a.name.localeCompare(
      b.name, "en", { numeric: true },
    ),
  );
  return all;
}

/**
 * How many have to agree, and how many may fail.
 * @param {number} voters
 */
export const needed = (voters) => Math.floor(voters / 2) + 1;

/**
 * What the cluster can bear before and after a change of its voters.
 * @param {Member[]} members @param {{voters: number, up: number}} by
 */
export function bears(members, by) {
  const voters = members.filter((one) => !one.learner);
  const up = voters.filter((one) => one.reachable !== false).length;
  const of = (/** @type {number} */ all, /** @type {number} */ alive) => (
    { voters: all, needed: needed(all), spare: alive - needed(all) }
  );
  return { before: of(voters.length, up), after: of(voters.length + by.voters, up + by.up) };
}
