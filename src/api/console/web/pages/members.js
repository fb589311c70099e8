// What changes the cluster: each says first what it does to the quorum, or takes away.
import m from "mithril";
import { call, own } from "../core/api.js";
import { fromText } from "../core/bytes.js";
import { save } from "../core/save.js";
import { refresh, session } from "../core/session.js";
import { commandArguments, shellWord } from "../model/change.js";
import { bears } from "../model/members.js";
import { digits, id, number, size } from "../model/units.js";
import { Command } from "../parts/command.js";
import { Dialog, ask, dismiss } from "../parts/dialog.js";
import { askFor, showCommands } from "../parts/form.js";
import { complain } from "../parts/notice.js";
import { texts } from "../texts.js";

/** @typedef {import("../model/members.js").Member} Member */
/** @typedef {import("../model/members.js").Cluster} Cluster */
const t = texts.cluster;

/** @param {Cluster} all @param {{voters: number, up: number}} by */
function quorum(all, by) {
  const { before, after } = bears(all.members, by);
  return m("table.quorum", [
    m("tr", [m("th", ""), m("th", t.voters), m("th", t.needed), m("th", t.spare)]),
    [before, after].map((one, i) => m("tr", [
      m("td", i ? t.after : t.before), m("td", one.voters), m("td", one.needed),
      m(
        "td", { class: one.spare < 0 ? "bad" : one.spare === 0 ? "warn" : "" },
        one.spare < 0 ? t.lost : one.spare,
      ),
    ])),
  ]);
}

/**
 * What has to be done on a shell, and the line for it.
 * @param {string} title @param {any[]} about @param {string} tool @param {string} line
 */
const shell = (title, about, tool, line) => ask(() => m(
  Dialog, { title, onclose: dismiss, foot: m("button.main", { onclick: dismiss }, texts.close) },
  m(".fields", [about.map((text) => text && m("p", text)), m(Command, { tools: { [tool]: line } })]),
));

/** @param {Member} one @param {Cluster} all @param {() => void} again */
export const remove = (one, all, again) => askFor({
  title: t.removeTitle(one.name || id(one.id)), go: t.remove, loss: true,
  command: () => `etcdctl member remove ${id(one.id)}`,
  about: () => [
    m("p", t.removeAbout),
    quorum(all, one.learner ? { voters: 0, up: 0 } : { voters: -1, up: one.reachable === false ? 0 : -1 }),
  ],
  run: async () => {
    await call("/v3/cluster/member/remove", { ID: one.id });
    again();
    return t.removed(one.name);
  },
});

/** @param {string} name @param {string} peer @param {string[]} cluster */
function startLine(name, peer, cluster) {
  const client = peer.replace(/:\d+$/, ":2379");
  // Names and URLs are other members' words, and this is for a shell.
  const word = (/** @type {string} */ text) => shellWord(fromText(text));
  return [
    `chorad --name ${word(name)}`, `--listen-peer-urls ${word(peer)}`, `--initial-advertise-peer-urls ${word(peer)}`,
    `--listen-client-urls ${word(client)}`, `--advertise-client-urls ${word(client)}`,
    "--initial-cluster-state existing", `--initial-cluster ${word(cluster.join(","))}`,
  ].join(" \\\n  ");
}

/** Shows how a host joins a managed cluster. */
export const invite = () => showCommands({
  title: t.add, about: t.managed, fields: [{ name: "name", label: t.memberName }],
  commands: ({ name }) => [
    [t.invite, `chorad cluster invite ${commandArguments([fromText(name || "NAME")])}`], [t.join, "chorad cluster join"],
  ],
});

/** @param {Cluster} all @param {() => void} again */
export const add = (all, again) => askFor({
  title: t.add, go: t.add,
  fields: [
    { name: "name", label: t.memberName, hint: t.memberNameHint },
    { name: "url", label: t.peerUrl, value: "http://" },
    { name: "learner", label: t.asLearner, type: "check", value: true },
  ],
  ready: ({ url }) => /^https?:\/\/[^/]+:\d+$/.test(url.trim()),
  about: ({ learner }) => [
    m("p", learner ? t.learnerAbout : t.voterAbout), !learner && quorum(all, { voters: 1, up: 0 }),
  ],
  command: ({ name, url, learner }) => `etcdctl member add ${name || "NAME"} --peer-urls=${url}${learner ? " --learner" : ""}`,
  run: async ({ name, url, learner }) => {
    const peer = url.trim();
    const answer = await call("/v3/cluster/member/add", { peerURLs: [peer], isLearner: learner });
    again();
    // The new one is told from others that haven't started by its id.
    const names = answer.members.flatMap((/** @type {any} */ other) => other.peerURLs.map(
      (/** @type {string} */ its) => `${other.ID === answer.member.ID ? name || "NAME" : other.name}=${its}`,
    ));
    return () => shell(
      t.added, [learner && t.startThen, peer.startsWith("https") && t.startTls, t.start], "chorad",
      startLine(name || "NAME", peer, names),
    );
  },
});

/** @param {Member} one @param {Cluster} all @param {() => void} again */
export const promote = (one, all, again) => askFor({
  title: t.promoteTitle(one.name), go: t.promote, command: () => `etcdctl member promote ${id(one.id)}`,
  about: () => [m("p", t.promoteAbout), quorum(all, { voters: 1, up: 1 })],
  run: async () => {
    await call("/v3/cluster/member/promote", { ID: one.id });
    again();
  },
});

/** How etcdctl is told whom to ask. @param {Member} [one] */
const at = (one) => (one?.client_urls?.length ? `--endpoints=${shellWord(fromText(one.client_urls.join(",")))} ` : "");

/** @param {Member} one @param {Cluster} all @param {() => void} again */
export const moveLeader = (one, all, again) => askFor({
  title: t.moveTitle(one.name), go: t.moveLeader,
  command: () => `etcdctl ${at(all.members.find((other) => other.role === "leader"))}move-leader ${id(one.id)}`,
  about: () => m("p", t.moveAbout),
  run: async () => {
    // Only the leader gives its lead away.
    if (all.members.some((other) => other.self && other.role === "leader")) {
      await call("/v3/maintenance/transfer-leadership", { targetID: one.id });
    } else await call("/console/v1/member/lead", { id: one.id });
    again();
    return t.moved(one.name);
  },
});

const free = (/** @type {Member} */ one) => size((one.db_size ?? 0) - (one.db_in_use ?? 0));
const defragLine = (/** @type {Member} */ one) => `etcdctl ${at(one)}defrag`;
const defrag = (/** @type {Member} */ one) => (one.self
  ? call("/v3/maintenance/defragment") : call("/console/v1/member/defrag", { id: one.id }));

/** @param {Member} one @param {() => void} again */
export function defragment(one, again) {
  if (one.server === "etcd") return shell(t.defragTitle(one.name), [t.isEtcd], "etcdctl", defragLine(one));
  askFor({
    title: t.defragTitle(one.name), go: t.defrag, command: () => defragLine(one),
    about: () => m("p", t.defragAbout(free(one), one.role === "leader")),
    run: async () => {
      await defrag(one);
      again();
      return t.defragged;
    },
  });
}

/** One after the other, so that the rest serves; the leader last. @param {Cluster} all @param {() => void} again */
export function defragmentAll(all, again) {
  const order = [...all.members].sort((a, b) => Number(a.role === "leader") - Number(b.role === "leader"));
  /** @type {Record<string, string>} */
  const done = {};
  const state = (/** @type {Member} */ one) => {
    if (one.server === "etcd") return [t.isEtcd, " ", m("code", defragLine(one))];
    return one.reachable === false ? t.away : done[one.id] ?? t.givesBack(free(one));
  };
  askFor({
    title: t.defragAll, go: t.defrag, command: () => "etcdctl defrag --cluster",
    about: () => [
      m("p", t.defragAllAbout),
      m("table", order.map((one) => m("tr", [m("td", m("b", one.name)), m("td.wrap", state(one))]))),
    ],
    run: async () => {
      for (const one of order) {
        if (one.server === "etcd" || one.reachable === false || done[one.id] === t.defragged) continue;
        done[one.id] = texts.busy;
        m.redraw();
        await defrag(one).catch((error) => {
          delete done[one.id];
          throw error;
        });
        done[one.id] = t.defragged;
      }
      again();
      return t.defragged;
    },
  });
}

/** @param {() => void} again */
export const compact = (again) => askFor({
  title: t.compactTitle, go: t.compact, loss: true,
  fields: [{ name: "rev", label: t.compactTo, value: String(session.rev) }],
  ready: ({ rev }) => Number(digits(rev)) > 0, about: () => m("p", t.compactAbout(number(session.rev))),
  command: ({ rev }) => `etcdctl compact ${digits(rev)}`,
  run: async ({ rev }) => {
    await call("/v3/kv/compaction", { revision: digits(rev), physical: true });
    again();
    return t.compacted(rev);
  },
});

/** @param {Member[]} of @param {string} alarm @param {() => void} again */
export const disarm = (of, alarm, again) => askFor({
  title: t.disarmTitle(alarm), go: t.disarm, command: () => "etcdctl alarm disarm",
  about: () => m("p", alarm === "NOSPACE" ? t.disarmSpace : t.disarmCorrupt),
  run: async () => {
    for (const { id: memberID } of of) {
      await call("/v3/maintenance/alarm", { action: "DEACTIVATE", memberID, alarm });
    }
    await refresh();
    again();
  },
});

export async function snapshot() {
  try {
    const got = await own("ticket", { what: "snapshot" });
    if (!got) throw new Error(t.snapshotShell);
    save("/console/v1/export?ticket=" + got.ticket, "snapshot.db");
  } catch (error) {
    complain(error);
  }
}
