// The members: how each is, and what can be done with it.
import m from "mithril";
import { consoleOf } from "../core/consoles.js";
import { href, place } from "../core/router.js";
import { mayManage, session } from "../core/session.js";
import { bind } from "../core/shortcuts.js";
import { healthOf } from "../model/health.js";
import { cluster } from "../model/members.js";
import { ago, clock, id, number, size } from "../model/units.js";
import { icon } from "../parts/icon.js";
import { menuButton } from "../parts/menu.js";
import { add, compact, defragment, defragmentAll, disarm, invite, moveLeader, promote, remove, snapshot } from "./members.js";
import { BackupCard } from "./backup.js";
import { Charts } from "./charts.js";
import { doctor } from "./doctor.js";
import { Load } from "./load.js";
import { Space } from "./space.js";
import { texts } from "../texts.js";

/** @typedef {import("../model/members.js").Member} Member */

const EVERY = 2000;

const Meter = {
  view: ({ attrs: { used, free, of } }) => m(".meter[role=meter]", {
    "aria-valuenow": used, "aria-valuemax": of, "aria-label": texts.cluster.size,
  }, m("svg", { width: "100%", height: 4, "aria-hidden": "true" }, [
    m("rect.free", { width: `${Math.min(100, (used + free) / of * 100)}%`, height: 4 }),
    m("rect", {
      width: `${Math.min(100, used / of * 100)}%`, height: 4,
      class: used / of > 0.9 ? "bad" : used / of > 0.75 ? "warn" : "",
    }),
  ])),
};

/**
 * A chorad member's `version` is the etcd API version that it implements.
 * @param {Member} one
 */
function release({ server, version, chorad }) {
  if (server !== "chorad") return version && `etcd ${version}`;
  return chorad ? texts.frame.release(chorad) : texts.cluster.oldRelease;
}

/** @param {Member} one @param {number} leads the leader's index */
function facts(one, leads) {
  const t = texts.cluster;
  const behind = one.applied === undefined ? undefined : Math.max(0, leads - one.applied);
  return [
    [t.downSince, one.unreachable_since && clock(one.unreachable_since)],
    [t.version, release(one)],
    [t.apiVersion, one.server === "chorad" && one.version],
    [t.lag, behind === undefined ? undefined : behind < 10 ? t.upToDate : m("span.warn", t.entries(behind))],
    [t.term, one.term && number(one.term)],
    [t.rtt, one.rtt_us === undefined || one.self ? undefined : `${(one.rtt_us / 1000).toFixed(1)} ms`],
    [t.up, one.started && ago(one.started)],
    [t.urls, (one.client_urls ?? []).join(" ")],
    [t.peerUrl, !one.client_urls?.length && one.peer_urls.join(" ")],
    [t.id, id(one.id)],
  ].filter(([, value]) => value);
}

/** attrs: one, all, now, again */
const Card = {
  view: ({ attrs: { one, all, again } }) => {
    const t = texts.cluster;
    const leads = Math.max(0, ...all.members.map((/** @type {Member} */ other) => other.index ?? 0));
    const away = one.reachable === false;
    const started = one.name !== "" || !away;
    const agreed = mayManage() && all.quorum !== false; // what most of them have to agree on
    return m("article.card", { class: away && started ? "away" : "", "aria-label": one.name }, [
      m("header", [
        m("span.dot", { class: away ? (started ? "bad" : "") : one.alarms?.length ? "warn" : one.reachable ? "ok" : "" }),
        m("h2.cut", one.name || t.unstarted),
        one.role && m(
          "span.tag", { class: one.role === "leader" ? "lead" : "" }, t.roles[one.role] ?? one.role,
        ),
        one.self && m("span.dim", t.self),
        away && started && m("span.bad", one.repair_percent === undefined ? t.away : t.received(one.repair_percent)), m(".gap"),
        !one.self && consoleOf(one) && m("a", { href: consoleOf(one), "aria-label": texts.inRow(t.console, one.name) }, t.console),
        menuButton([
          {
            label: t.moveLeader + "…", off: !agreed || away || one.role !== "follower",
            run: () => moveLeader(one, all, again),
          },
          {
            label: t.defrag + "…", off: !mayManage() || away, run: () => defragment(one, again),
          },
          {
            label: t.promote + "…", off: !agreed || !one.learner,
            run: () => promote(one, all, again),
          },
          null,
          { label: t.remove + "…", off: !agreed, run: () => remove(one, all, again) },
        ], texts.inRow(t.actions, one.name || id(one.id))),
      ]),
      (one.alarms ?? []).map((/** @type {string} */ alarm) => m(
        "p.bad",
        [`${t.alarm} ${alarm} `, m("button", {
          "aria-label": texts.inRow(`${t.disarm} ${alarm}`, one.name), onclick: () => disarm([one], alarm, again),
        }, t.disarm + "…")],
      )),
      one.db_size !== undefined && m(".size", [
        m("p", [
          m("b", size(one.db_in_use)), " ",
          m(
            "span.dim",
            t.used(size(one.db_size), one.quota || session.quota ? size(one.quota || session.quota) : ""),
          ),
        ]),
        (one.quota || session.quota) > 0 && m(
          Meter, { used: one.db_in_use, free: one.db_size - one.db_in_use, of: one.quota || session.quota },
        ),
      ]),
      m("dl", facts(one, leads).map(([name, value]) => [
        m("dt", name), m("dd.cut", { title: typeof value === "string" ? value : false }, value),
      ])),
      one.server === "etcd" && m("p.dim", t.tellsLittle),
      one.reachable === undefined && m("p.dim", t.unknown),
    ]);
  },
};

export default function Cluster() {
  /** @type {import("../model/members.js").Cluster | undefined} */
  let all;
  /** @type {unknown} */
  let failure;
  let timer = 0;
  const control = new AbortController();

  const look = async () => {
    clearTimeout(timer);
    if (!document.hidden) {
      try {
        all = await cluster(control.signal);
        failure = undefined;
      } catch (error) {
        if (control.signal.aborted) return;
        failure = error;
      }
      m.redraw();
    }
    timer = setTimeout(look, EVERY);
  };

  const unbind = bind({ r: look });
  return {
    oninit: look,
    onremove: () => {
      unbind();
      control.abort();
      clearTimeout(timer);
    },
    view: () => {
      const t = texts.cluster;
      const can = mayManage() && all;
      const { voters, healthy } = healthOf(all?.members ?? []);
      const off = all?.quorum === false;
      const space = all && m(Space, { open: place.params.space, reveal: place.params.limits, all, again: look });
      const load = session.root && m(Load);
      return m(".sheet", [
        m("header", [
          m("h1", t.title), all && m("span.dim", t.sum(voters)),
          healthy < voters && m("span", { class: off ? "bad" : "warn" }, texts.health.healthy(healthy, voters)),
          m(".gap"),
          can && [
            m("button", { disabled: off, onclick: () => compact(look) }, t.compact + "…"),
            all && all.members.length > 1 && m(
              "button", { onclick: () => defragmentAll(/** @type {any} */ (all), look) }, t.defragAll + "…",
            ),
            m(
              "button", { disabled: off, onclick: () => (all?.managed ? invite() : add(/** @type {any} */ (all), look)) },
              [icon("plus", 12), t.add],
            ),
          ],
          all && session.root && m("button", { onclick: snapshot }, t.snapshot),
        ]),
        failure && m("p.bad[role=alert]", texts.explain(failure)),
        !all && !failure && m("p.dim", texts.loading),
        all && m(
          ".cards", { class: failure ? "old" : "" },
          all.members.map((one) => m(Card, { key: one.id, one, all, again: look })),
        ),
        all && m(BackupCard, { all }),
        all?.doctor && doctor(all.doctor),
        // The way out of a full store stands above what was.
        place.params.space ? [space, m(Charts), load] : [m(Charts), load, space],
        m("p.dim", [t.more, " ", m("a", { href: href("query") }, texts.pages.query)]),
      ]);
    },
  };
}
