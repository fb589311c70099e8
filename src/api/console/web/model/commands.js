// etcdctl's commands, done by the gateway. Each gives rows of cells: one cell a row is
// text, more are a table.
import { Failure, call, own } from "../core/api.js";
import { show, toBase64 } from "../core/bytes.js";
import { FLAGS, RANGE, del, fromHex, get, put, rangeOf, txn, txnDeletes, watch } from "./kv.js";
import { checkPerf } from "./perf.js";
import { isClusterUser } from "./records.js";
import { id, size } from "./units.js";
import { texts } from "../texts.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/** @typedef {import("./words.js").Arguments} Arguments */
/**
 * @typedef {string | {key: Bytes} | {value: Bytes}} Cell
 * @typedef {{head?: string[], rows: Cell[][], json?: unknown, values?: string[], omission?: string,
 *   file?: {href: string, name: string}}} Output
 * @typedef {{takes: string, about: string, flags?: string[], least?: number, loss?: boolean | ((given: Arguments) => boolean),
 *   secret?: (given: Arguments) => string | undefined, run?: (given: Arguments) => Promise<Output>,
 *   follow?: (given: Arguments, signal: AbortSignal, onrows: (rows: Cell[][]) => void) => Promise<void>}} Command
 * `secret`: whose password is wanting; `follow` goes on until it is stopped
 */

const PERMISSION_DENIED = 7; // gRPC's status code

/** @param {string[]} lines @returns {Output} */
const say = (...lines) => ({ rows: lines.map((line) => [line]) });
/**
 * What answers a call, with the answer for -w json.
 * @param {unknown} json
 * @param {string[]} lines
 */
const told = (json, ...lines) => ({ ...say(...lines), json });
// Leases

/** @param {Arguments} given */
async function timeToLive({ values: [text], flags }) {
  const answer = await call("/v3/lease/timetolive", { ID: fromHex(text), keys: flags.keys });
  if (Number(answer.TTL ?? 0) < 0) return told(answer, `lease ${text} already expired`);
  const keys = flags.keys ? `, attached keys([${(answer.keys ?? []).map((/** @type {string} */ key) => show(atob(key))).join(" ")}])` : "";
  return told(
    answer, `lease ${text} granted with TTL(${answer.grantedTTL}s), remaining(${answer.TTL ?? 0}s)${keys}`,
  );
}

/** @param {Arguments} given */
async function keepAlive({ values: [text] }) {
  const answer = await call("/v3/lease/keepalive", { ID: fromHex(text) });
  if (!(Number(answer.result?.TTL) > 0)) throw new Error(answer.error?.message ?? "etcdserver: requested lease not found");
  return told(answer, `lease ${text} keepalived with TTL(${answer.result.TTL})`);
}

async function leases() {
  const answer = await call("/v3/lease/leases");
  const all = answer.leases ?? [];
  return told(answer, `found ${all.length} leases`, ...all.map((/** @type {any} */ lease) => id(lease.ID)));
}

// The cluster

async function members() {
  const answer = await call("/v3/cluster/member/list");
  return {
    json: answer, head: ["ID", "status", "name", "peer addrs", "client addrs", "is learner"],
    rows: (answer.members ?? []).map((/** @type {any} */ one) => [id(one.ID), one.name ? "started" : "unstarted", one.name ?? "",
      (one.peerURLs ?? []).join(","), (one.clientURLs ?? []).join(","), String(one.isLearner ?? false)]),
  };
}

/**
 * A member as `endpoint status -w json` has it.
 * @param {any} cluster
 */
const statusOf = (cluster) => (/** @type {any} */ one) => ({
  Endpoint: one.client_urls?.[0] ?? "", Status: {
    header: { cluster_id: cluster.cluster, member_id: one.id, revision: String(one.rev ?? 0), raft_term: String(one.term) },
    version: one.version, dbSize: String(one.db_size ?? 0), dbSizeInUse: String(one.db_in_use ?? 0),
    leader: cluster.members.find((/** @type {any} */ other) => other.role === "leader")?.id ?? "0",
    raftIndex: String(one.index ?? 0), raftAppliedIndex: String(one.applied ?? 0), raftTerm: String(one.term),
    isLearner: one.learner || undefined, errors: one.alarms?.length ? one.alarms : undefined,
  },
});

/** @param {Arguments} given */
async function status({ flags }) {
  const head = [
    "endpoint", "ID", "version", "db size", "in use", "is leader", "is learner", "raft term", "raft index",
    "applied", "errors",
  ];
  const cluster = flags.cluster && await own("cluster");
  if (cluster) {
    return {
      json: cluster.members.filter((/** @type {any} */ one) => one.term).map(statusOf(cluster)), head, rows: cluster.members.map((/** @type {any} */ one) => [one.client_urls?.[0] ?? "", id(one.id), one.version ?? "", size(one.db_size), size(one.db_in_use),
        one.role === undefined ? "" : String(one.role === "leader"), String(one.learner ?? false),
        String(one.term ?? ""), String(one.index ?? ""), String(one.applied ?? ""),
        one.reachable ? (one.alarms ?? []).join(" ") : "no response"]),
    };
  }
  const answer = await call("/v3/maintenance/status");
  return {
    json: [{ Endpoint: location.host, Status: answer }], head, rows: [[location.host, id(answer.header.member_id), answer.version, size(Number(answer.dbSize)), size(Number(answer.dbSizeInUse)),
      String(answer.leader === answer.header.member_id), String(answer.isLearner ?? false),
      answer.raftTerm ?? "", answer.raftIndex ?? "", answer.raftAppliedIndex ?? "",
      (answer.errors ?? []).join(" ")]],
  };
}

/** As in etcdctl, a refused read counts as a commit, and an alarm makes every member unhealthy. @param {Arguments} given */
async function health({ flags }) {
  const from = performance.now();
  await call("/v3/kv/range", { key: toBase64("health") }).catch((error) => {
    if (error.code !== PERMISSION_DENIED) throw error;
  });
  const took = `${(performance.now() - from).toFixed(1)}ms`;
  const { errors = [] } = await call("/v3/maintenance/status");
  const verdict = errors.length ? `is unhealthy: ${errors.join(", ")}` : "is healthy";
  const cluster = flags.cluster && await own("cluster");
  if (!cluster) return say(`${location.host} ${verdict}${errors.length ? "" : `: successfully committed proposal: took = ${took}`}`);
  return say(...cluster.members.map((/** @type {any} */ one) => (
    `${one.client_urls?.[0] ?? one.name} ${one.reachable ? verdict : "is unhealthy: no response"}`
  )));
}

/** Prints the active alarms. A request disarms only the alarm that it names. */
async function alarms({ disarm = false } = {}) {
  const answer = await call("/v3/maintenance/alarm", { action: "GET" });
  const active = answer.alarms ?? [];
  for (const { memberID, alarm } of disarm ? active : []) {
    await call("/v3/maintenance/alarm", { action: "DEACTIVATE", memberID, alarm });
  }
  return told(answer, ...active.map((/** @type {any} */ one) => `memberID:${one.memberID ?? 0} alarm:${one.alarm} `));
}

/** @param {Arguments} given */
async function defrag({ flags }) {
  const cluster = flags.cluster && await own("cluster");
  /** @type {Cell[][]} */
  const rows = [];
  for (const one of cluster ? cluster.members : [{ self: true }]) {
    const name = one.client_urls?.[0] ?? location.host;
    try {
      await (one.self ? call("/v3/maintenance/defragment") : call("/console/v1/member/defrag", { id: one.id }));
      rows.push([`Finished defragmenting ${name}`]);
    } catch (error) {
      rows.push([error instanceof Failure && error.missing
        ? `Not defragmented: ${name}. ${texts.query.there}` : `Failed to defragment ${name}: ${texts.explain(error)}`]);
    }
  }
  return { rows };
}

/** @param {Arguments} given */
async function snapshot({ values: [path] }) {
  const got = await own("ticket", { what: "snapshot" });
  if (!got) throw new Error(texts.cluster.snapshotShell);
  const name = path.split("/").at(-1) || "snapshot.db";
  return { ...say(texts.query.saved(name)), file: { href: "/console/v1/export?ticket=" + got.ticket, name } };
}

/** @param {Arguments} given */
async function addMember({ values: [name], flags }) {
  const answer = await call(
    "/v3/cluster/member/add",
    { peerURLs: String(flags["peer-urls"] ?? "").split(","), isLearner: flags.learner },
  );
  const all = answer.members.map((/** @type {any} */ one) => one.peerURLs.map(
    (/** @type {string} */ url) => `${one.ID === answer.member.ID ? name : one.name}=${url}`,
  )).flat();
  return told(answer, `Member ${id(answer.member.ID)} added to cluster ${id(answer.header.cluster_id)}`, "", `ETCD_NAME="${name}"`,
    `ETCD_INITIAL_CLUSTER="${all.join(",")}"`, `ETCD_INITIAL_ADVERTISE_PEER_URLS="${flags["peer-urls"]}"`, 'ETCD_INITIAL_CLUSTER_STATE="existing"');
}

// Users and roles

const PERMISSIONS = { read: "READ", write: "WRITE", readwrite: "READWRITE" };

/** @param {any} answer @param {string} role */
function permissions(answer, role) {
  const lines = (/** @type {string} */ wanted) => (answer.perm ?? []).filter(
    (/** @type {any} */ one) => [wanted, "READWRITE"].includes(one.permType ?? "READ"),
  )
    .map(
      (/** @type {any} */ one) => `\t${show(atob(one.key ?? ""))}${one.range_end ? ` .. ${show(atob(one.range_end))}` : ""}`,
    );
  return told(answer, `Role ${role}`, "KV Read:", ...lines("READ"), "KV Write:", ...lines("WRITE"));
}

/** @param {Arguments} given */
async function grant(given) {
  const [role, type, ...values] = given.values;
  if (!PERMISSIONS[type]) throw new Error("invalid permission type: use read, write or readwrite");
  const { key, range_end } = rangeOf({ values, flags: given.flags });
  const answer = await call(
    "/v3/auth/role/grant", { name: role, perm: { permType: PERMISSIONS[type], key, range_end } },
  );
  return told(answer, `Role ${role} updated`);
}

/** @param {Arguments} given */
async function addUser({ values: [text], flags, password }) {
  const [name, ...rest] = text.split(":");
  const none = flags["no-password"];
  return told(
    await call(
      "/v3/auth/user/add",
      { name, password: password ?? rest.join(":"), options: none ? { no_password: true } : undefined },
    ),
    `User ${name} created`,
  );
}

/**
 * A command that is one call.
 * @param {string} path
 * @param {(values: Bytes[], given: Arguments) => unknown} body
 * @param {(answer: any, values: Bytes[]) => string[]} text
 */
const one = (path, body, text) => async (/** @type {Arguments} */ given) => {
  const answer = await call("/v3/" + path, body(given.values, given));
  return told(answer, ...text(answer, given.values));
};
const names = (/** @type {string} */ list) => (/** @type {any} */ answer) => answer[list] ?? [];

/** @type {Record<string, Command>} */
export const commands = {
  get: { takes: "KEY [END]", about: "get a key or a range of keys", least: 1, run: get, flags: FLAGS.get },
  put: { takes: "KEY VALUE", about: "write a key", least: 2, run: put, flags: FLAGS.put },
  del: { takes: "KEY [END]", about: "delete keys", least: 1, loss: true, run: del, flags: FLAGS.del },
  txn: {
    takes: "<<< $'COMPARES\\n\\nTHEN\\n\\nELSE'", about: "run a transaction", least: 1,
    loss: txnDeletes, run: txn,
  },
  watch: {
    takes: "KEY [END]", about: "watch keys for changes", least: 1, flags: [...RANGE, "rev=", "prev-kv"],
    follow: watch,
  },
  "lease grant": {
    takes: "SECONDS", about: "create a lease", least: 1,
    run: one(
      "lease/grant", ([ttl]) => ({ TTL: ttl }), (a) => [`lease ${id(a.ID)} granted with TTL(${a.TTL}s)`],
    ),
  },
  "lease revoke": {
    takes: "ID", about: "revoke a lease and delete its keys", least: 1, loss: true,
    run: one("lease/revoke", ([text]) => ({ ID: fromHex(text) }), (_, [text]) => [`lease ${text} revoked`]),
  },
  "lease timetolive": {
    takes: "ID", about: "show the remaining TTL of a lease", least: 1, flags: ["keys"], run: timeToLive,
  },
  "lease keep-alive": {
    takes: "ID", about: "renew a lease once", least: 1, flags: ["once"], run: keepAlive,
  },
  "lease list": { takes: "", about: "list leases", run: leases },
  "member list": { takes: "", about: "list members", run: members },
  "member add": {
    takes: "NAME", about: "add a member", least: 1, loss: true, flags: ["peer-urls=", "learner"],
    run: addMember,
  },
  "member remove": {
    takes: "ID", about: "remove a member", least: 1, loss: true,
    run: one(
      "cluster/member/remove", ([text]) => ({ ID: fromHex(text) }),
      (a, [text]) => [`Member ${text} removed from cluster ${id(a.header.cluster_id)}`],
    ),
  },
  "member promote": {
    takes: "ID", about: "promote a learner to a voting member", least: 1,
    run: one(
      "cluster/member/promote", ([text]) => ({ ID: fromHex(text) }),
      (a, [text]) => [`Member ${text} promoted in cluster ${id(a.header.cluster_id)}`],
    ),
  },
  "endpoint health": { takes: "", about: "check endpoint health", flags: ["cluster"], run: health },
  "endpoint status": { takes: "", about: "show database size, leader and Raft indexes", flags: ["cluster"], run: status },
  "alarm list": { takes: "", about: "list active alarms", run: () => alarms() },
  "alarm disarm": { takes: "", about: "disarm all alarms", loss: true, run: () => alarms({ disarm: true }) },
  compact: {
    takes: "REVISION", about: "remove the old revisions before a revision", least: 1, loss: true, flags: ["physical"],
    run: one(
      "kv/compaction", ([rev], { flags }) => ({ revision: rev, physical: flags.physical }),
      (_, [rev]) => [`compacted revision ${rev}`],
    ),
  },
  defrag: { takes: "", about: "release unused database space", flags: ["cluster"], run: defrag },
  "snapshot save": { takes: "FILE", about: "download a snapshot", least: 1, run: snapshot },
  "snapshot restore": {
    takes: "FILE", about: "restore a snapshot (shell only)", flags: ["name=", "initial-cluster=", "initial-advertise-peer-urls=", "data-dir="],
    run: async () => { throw new Error(texts.query.restore); },
  },
  "check perf": {
    takes: "", about: "run a 60-second write benchmark", loss: true,
    flags: ["auto-compact", "auto-defrag", "prefix="], follow: checkPerf,
  },
  "move-leader": {
    takes: "ID", about: "transfer leadership to another member", least: 1,
    run: one(
      "maintenance/transfer-leadership", ([text]) => ({ targetID: fromHex(text) }),
      (_, [text]) => [`Leadership transferred to ${text}`],
    ),
  },
  "auth status": {
    takes: "", about: "show whether authentication is enabled",
    run: one(
      "auth/status", () => ({}),
      (a) => [`Authentication Status: ${a.enabled ?? false}`, `AuthRevision: ${a.authRevision ?? 0}`],
    ),
  },
  "auth enable": {
    takes: "", about: "enable authentication", loss: true,
    run: one("auth/enable", () => ({}), () => ["Authentication Enabled"]),
  },
  "auth disable": {
    takes: "", about: "disable authentication", loss: true,
    run: one("auth/disable", () => ({}), () => ["Authentication Disabled"]),
  },
  "user list": { takes: "", about: "list users", run: one("auth/user/list", () => ({}), names("users")) },
  "user get": {
    takes: "NAME", about: "show the roles of a user", least: 1,
    run: one(
      "auth/user/get", ([name]) => ({ name }),
      (a, [name]) => [`User: ${name}`, `Roles: ${(a.roles ?? []).join(" ")}`],
    ),
  },
  "user add": {
    takes: "NAME[:PASSWORD]", about: "add a user", least: 1, flags: ["no-password"], run: addUser,
    secret: ({ values: [name], flags }) => (name.includes(":") || flags["no-password"] ? undefined : name),
  },
  "user passwd": {
    takes: "NAME", about: "change a user's password", least: 1, secret: ({ values: [name] }) => name,
    run: one("auth/user/changepw", ([name], { password }) => ({ name, password }), () => ["Password updated"]),
  },
  "user delete": {
    takes: "NAME", about: "delete a user", least: 1, loss: true,
    run: one("auth/user/delete", ([name]) => ({ name }), (_, [name]) => [`User ${name} deleted`]),
  },
  "user grant-role": {
    takes: "USER ROLE", about: "grant a role to a user", least: 2,
    run: one(
      "auth/user/grant", ([user, role]) => ({ user, role }),
      (_, [user, role]) => [`Role ${role} is granted to user ${user}`],
    ),
  },
  "user revoke-role": {
    takes: "USER ROLE", about: "revoke a role from a user", least: 2,
    loss: ({ values: [user, role] }) => role === "root" && isClusterUser(user),
    run: one(
      "auth/user/revoke", ([name, role]) => ({ name, role }),
      (_, [user, role]) => [`Role ${role} is revoked from user ${user}`],
    ),
  },
  "role list": { takes: "", about: "list roles", run: one("auth/role/list", () => ({}), names("roles")) },
  "role get": {
    takes: "NAME", about: "show the permissions of a role", least: 1,
    run: async ({ values: [role] }) => permissions(await call("/v3/auth/role/get", { role }), role),
  },
  "role add": {
    takes: "NAME", about: "add a role", least: 1,
    run: one("auth/role/add", ([name]) => ({ name }), (_, [name]) => [`Role ${name} created`]),
  },
  "role delete": {
    takes: "NAME", about: "delete a role", least: 1, loss: true,
    run: one("auth/role/delete", ([role]) => ({ role }), (_, [name]) => [`Role ${name} deleted`]),
  },
  "role grant-permission": {
    takes: "ROLE read|write|readwrite KEY [END]", about: "grant a permission to a role", least: 3, flags: RANGE,
    run: grant,
  },
  "role revoke-permission": {
    takes: "ROLE KEY [END]", about: "revoke a permission from a role", least: 2, flags: RANGE,
    run: one(
      "auth/role/revoke", ([role, ...values], { flags }) => ({ role, ...rangeOf({ values, flags }) }),
      (_, [role, key]) => [`Permission of key ${show(key)} is revoked from role ${role}`],
    ),
  },
  version: {
    takes: "", about: "show the server's etcd API version",
    run: one("maintenance/status", () => ({}), (a) => [`Server version: ${a.version}`]),
  },
};

/**
 * Numbers that the gateway writes as texts, as etcdctl prints them.
 * @param {unknown} answer
 */
export const asJson = (answer) =>
  JSON.stringify(answer).replace(
    /"(\w+)":"(-?\d+)"/g,
    (all, name, digits) => (
      ["key", "value", "name", "range_end"].includes(name) ? all : `"${name}":${digits}`
    ),
  );

