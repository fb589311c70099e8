// Shows the cluster's health: a summary for the top bar, and a banner while a member is down.
import m from "mithril";
import { link } from "../core/api.js";
import { known } from "../core/consoles.js";
import { href } from "../core/router.js";
import { session } from "../core/session.js";
import { healthOf } from "../model/health.js";
import { ago, clock, id } from "../model/units.js";
import { texts } from "../texts.js";

const t = texts.health;

/** @param {boolean} reached whether this member responds @returns {[string, string]} color class and text */
function summary(reached) {
  if (!reached) return ["bad", link.standby ? t.standby : texts.frame.noMember];
  if (!session.known) return ["", ""];
  if (session.leader === "0") return ["bad", t.noLeader];
  const { voters, healthy, spare, down } = healthOf(known.members);
  if (!voters) return ["ok", ""]; // the member list requires a login
  return [spare < 0 ? "bad" : down.length || session.alarms.length ? "warn" : "ok", t.healthy(healthy, voters)];
}

/** @param {boolean} reached whether this member responds */
export function healthSummary(reached) {
  const [color, text] = summary(reached);
  return m("a.member", { href: href("cluster"), title: texts.frame.seeMembers }, [
    m("span.dot", { class: color }), m("b.name", session.name || location.host),
    m("span.health", { class: color === "ok" ? "dim" : color }, text),
  ]);
}

/** @param {import("../model/members.js").Member} member */
function outage({ name, id: memberId, unreachable_since: since, repair_percent: percent }) {
  if (percent !== undefined) return m("span[aria-live=off]", t.repairing(name || id(memberId), percent));
  if (!since) return t.down(name || id(memberId));
  // The duration changes with every poll, which a screen reader must not announce.
  return m("span[aria-live=off]", t.downSince(name || id(memberId), clock(since), ago(since, known.now)));
}

export function healthBanner() {
  const { voters, healthy, spare, down } = healthOf(known.members);
  const noLeader = session.leader === "0";
  if (!noLeader && !down.length) return null;
  return m(".degraded", { class: noLeader || spare < 0 ? "bad" : "warn" }, [
    noLeader ? m("span", texts.frame.noLeader) : m("b", `${t.healthy(healthy, voters)}, ${t.risk(spare)}.`),
    down.map((member) => m("span", outage(member))),
    m(".gap"), m("a", { href: href("cluster") }, texts.frame.seeMembers),
  ]);
}
