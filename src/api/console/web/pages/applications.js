// Shows the applications on the Access page. The console cannot issue certificates, so it shows
// the `chorad app` commands instead of running them.
import m from "mithril";
import { fromText, read } from "../core/bytes.js";
import { session } from "../core/session.js";
import { applications, certificateState } from "../model/applications.js";
import { commandArguments, shellWord } from "../model/change.js";
import { day, span } from "../model/units.js";
import { showCommands } from "../parts/form.js";
import { icon } from "../parts/icon.js";
import { keysOf } from "./permissions.js";
import { texts } from "../texts.js";

/** @typedef {import("../model/applications.js").Application} Application */

const t = texts.applications;

/** @param {string} verb @param {string} name @param {unknown[]} [flags] */
const appCommand = (verb, name, flags) => `chorad app ${verb} ${commandArguments([fromText(name)], flags)}`;

const showAdd = () => showCommands({
  title: t.add, about: t.where,
  fields: [
    { name: "name", label: texts.login.name },
    { name: "prefix", label: t.prefix },
    { name: "readOnly", label: t.readOnly, type: "check" },
  ],
  commands: ({ name, prefix, readOnly }) => [[
    t.addAbout,
    appCommand("add", name || "NAME", [`--prefix ${shellWord(read(prefix || "PREFIX"))}`, readOnly && "--read-only"]),
  ]],
});

/** @param {string} name */
const showManage = (name) => showCommands({
  title: t.manageTitle(name), about: t.where,
  commands: () => [
    [t.renewAbout, appCommand("renew", name)],
    [t.revokeAbout, appCommand("revoke", name)],
    [t.removeAbout, appCommand("remove", name)],
  ],
});

/** @param {Application} app @param {number} now */
function certificateCell(app, now) {
  const state = certificateState(app, now, session);
  if (!app.certificate) return m("span.dim", app.revocation === undefined ? t.none : t.noneSinceRevocation);
  if (state === "revoked") return m("b.bad", t.revoked);
  if (state === "unknown") return m("b.warn", t.unknown);
  if (state === "untrusted") return m("b.bad", t.untrusted);
  const { until, gateway } = app.certificate;
  const date = day(new Date(until));
  return [
    state === "valid" && t.expires(date),
    state === "expiring" && m("b.warn", t.expiresSoon(date, span((until - now) / 1000))),
    state === "expired" && m("b.bad", t.expired(date)),
    gateway && [" ", m("span.tag", t.gateway)],
  ];
}

/** @param {Application} app @param {number} now */
const applicationRow = (app, now) => m("tr", { key: "=" + app.name }, [
  m("td", m("b", app.name)),
  m("td.wrap", app.grants.length ? app.grants.map((grant) => m(".row", [
    m("span.dim.kind", texts.access.types[grant.type]), m("span.mono", keysOf(grant)),
  ])) : m("span.dim", texts.access.nothing)),
  m("td.wrap", certificateCell(app, now)),
  m("td.right", m(
    "button", { "aria-label": texts.inRow(t.manage, app.name), onclick: () => showManage(app.name) }, t.manage + "…",
  )),
]);

/** @param {import("../model/rights.js").Rights} rights */
export function applicationsSection(rights) {
  const [apps, now] = [applications(rights), session.now ?? Date.now()];
  const due = apps.filter((app) => ["expiring", "expired", "untrusted"].includes(certificateState(app, now, session)));
  return m("section.fields.applications", [
    m(".row", [m("h2", t.title), m(".gap"), m("button", { onclick: showAdd }, [icon("plus", 12), t.add])]),
    due.length > 0 && m("p.warn[role=status]", t.due(due.length)),
    apps.length ? m(".scroll", m("table", [
      m("thead", m("tr", [m("th", texts.login.name), m("th", texts.access.range), m("th", t.certificate), m("th")])),
      m("tbody", apps.map((app) => applicationRow(app, now))),
    ])) : m("p.dim", t.empty),
  ]);
}
