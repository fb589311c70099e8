// Shows the findings of chorad doctor, each with its remedy.
import m from "mithril";
import { copy } from "../parts/command.js";
import { texts } from "../texts.js";

/**
 * @typedef {{severity: string, check: string, member?: string, problem: string, remedy: string, command: string}} Finding
 * @typedef {{check: string, reason: string, members: string[]}} Skipped
 * @typedef {{status: string, findings: Finding[], skipped: Skipped[]}} Diagnosis
 */

const t = texts.doctor;

/** @param {Finding} finding */
function row({ severity, check, member, problem, remedy, command }) {
  const critical = severity === "critical";
  const subject = t.subject(check, member ? [member] : []);
  return m("li", [
    m("b", { class: critical ? "bad" : "warn" }, critical ? t.critical : t.warning),
    m("div", [
      m("p", [m("b", `${subject}: `), problem]),
      m("p.dim", remedy),
      command !== "" && m("p", [
        m("code", command), " ",
        m("button.plain", { "aria-label": texts.inRow(texts.copy, subject), onclick: () => copy(command) }, texts.copy),
      ]),
    ]),
  ]);
}

/** @param {Diagnosis} diagnosis */
function summary({ status, findings, skipped }) {
  if (findings.length > 0) return t.count(findings.length);
  if (status === "incomplete") return t.incomplete;
  return skipped.length > 0 ? t.partial : t.sound;
}

/** @param {Diagnosis} diagnosis */
export function doctor(diagnosis) {
  const { findings, skipped } = diagnosis;
  return m("section.doctor", [
    m("header", [m("h1", t.title), m("span.dim", summary(diagnosis))]),
    findings.length > 0 && m("ul", findings.map(row)),
    skipped.length > 0 && m("details.dim", [
      m("summary", t.skipped),
      skipped.map(({ check, members, reason }) => m("p", `${t.subject(check, members)}: ${reason}`)),
    ]),
  ]);
}
