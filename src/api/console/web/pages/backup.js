// Shows the state of the continuous backup on the Cluster page.
import m from "mithril";
import { ago, clock, number, span } from "../model/units.js";
import { texts } from "../texts.js";

/** @typedef {import("../model/members.js").Member} Member */
/** @typedef {import("../model/members.js").Backup} Backup */

// A healthy backup lags by a few seconds.
const LAG_WARNING_MS = 30000;

/** @param {number} time ms since 1970, or 0 @param {number} now */
const when = (time, now) => (time ? texts.backup.when(clock(time), ago(time, now)) : texts.backup.never);

/** @param {Backup} backup @param {Member[]} members @param {number} now */
function facts(backup, members, now) {
  const t = texts.backup;
  /** @param {"gaps" | "conflicts"} name */
  const total = (name) => members.reduce((sum, one) => sum + (one.backup?.[name] ?? 0), 0);
  return [
    [t.location, backup.encrypted ? t.encrypted(backup.url) : backup.url],
    [t.lag, backup.lag_entries ? t.behind(backup.lag_entries, span(backup.lag_ms / 1000)) : t.none],
    [t.base, when(backup.base_time, now)],
    [t.verified, when(backup.verified_time, now)],
    [t.history, backup.history],
    [t.gaps, total("gaps") && m("span.warn", number(total("gaps")))],
    [t.conflicts, total("conflicts") && m("span.warn", t.conflict)],
  ].filter(([, value]) => value);
}

/** @param {Backup} backup */
function severity({ state, lag_ms: lag }) {
  if (state === "failing" || state === "leader-takes-none") return "bad";
  return state === "ok" && lag < LAG_WARNING_MS ? "ok" : "warn";
}

/** attrs: all */
export const BackupCard = {
  /** @param {{attrs: {all: import("../model/members.js").Cluster}}} vnode */
  view: ({ attrs: { all: { members, now } } }) => {
    const t = texts.backup;
    const having = members.filter((one) => one.backup);
    // Only the leader has the error; the others know the state from it.
    const backup = (having.find((one) => one.role === "leader") ?? having.find((one) => one.self) ?? having[0])?.backup;
    if (!backup) return members.some((one) => one.chorad) && m("p.dim", t.off);
    const others = members.filter((one) => one.server && one.role !== "repairing" && one.backup?.url !== backup.url);
    return m("section.card.backup", { "aria-label": t.title }, [
      m("header", [
        m("span.dot", { class: severity(backup) }), m("h2", t.title),
        m("span", { class: severity(backup) === "ok" ? "dim" : severity(backup) }, t.states[backup.state] ?? backup.state),
      ]),
      backup.error && m("p.bad", backup.error),
      others.length > 0 && m("p.warn", t.differs(others.map((one) => one.name).join(", "))),
      m("dl", facts(backup, members, now).map(([name, value]) => [m("dt", name), m("dd.cut", { title: typeof value === "string" ? value : false }, value)])),
    ]);
  },
};
