// Who may do what: users, roles and their ranges, and turning it on.
import m from "mithril";
import { call } from "../core/api.js";
import { fromText, read } from "../core/bytes.js";
import { href } from "../core/router.js";
import { refresh, session } from "../core/session.js";
import { bind } from "../core/shortcuts.js";
import { commandArguments } from "../model/change.js";
import { hostOf, isClusterUser } from "../model/records.js";
import { MOST, grant, rangeWords, revoke, rights } from "../model/rights.js";
import { icon } from "../parts/icon.js";
import { askFor, showCommands } from "../parts/form.js";
import { complain } from "../parts/notice.js";
import { applicationsSection } from "./applications.js";
import { May } from "./may.js";
import { ownPermissions, ownRights } from "./permissions.js";
import { texts } from "../texts.js";

/** @typedef {import("../model/rights.js").Rights} Rights */

const t = texts.access;
const word = (/** @type {string[]} */ ...names) => commandArguments(names.map(fromText));

/**
 * A button that does something at once.
 * @param {string} label
 * @param {() => Promise<unknown>} run
 * @param {() => void} again
 */
const cross = (label, run, again) => m("button.plain.cross", {
  "aria-label": label, title: label, disabled: session.readOnly, onclick: () => run().then(again, complain),
}, icon("close", 12));

/**
 * A button that opens a dialog for one user or role, and is named after it.
 * @param {string} label @param {string} row @param {() => void} onclick @param {boolean} [disabled]
 */
const rowButton = (label, row, onclick, disabled = false) => m(
  "button", { "aria-label": texts.inRow(label, row), onclick, disabled }, label + "…",
);

const addUser = (/** @type {() => void} */ again, name = "") => askFor({
  title: t.addUser, go: t.addUser,
  fields: [
    { name: "name", label: texts.login.name, value: name },
    { name: "password", label: texts.login.password, type: "password" },
  ],
  ready: ({ name: typed, password }) => typed !== "" && password !== "",
  command: ({ name: typed }) => `etcdctl user add ${word(typed || "NAME")}`,
  run: async ({ name: typed, password }) => {
    await call("/v3/auth/user/add", { name: typed, password });
    again();
  },
});
const password = (/** @type {string} */ name) => askFor({
  title: t.passwordOf(name), go: t.change,
  fields: [{ name: "password", label: texts.login.password, type: "password" }],
  ready: ({ password: typed }) => typed !== "",
  run: async ({ password: typed }) => {
    await call("/v3/auth/user/changepw", { name, password: typed });
    return t.changed;
  },
});
const drop = (/** @type {"user" | "role"} */ kind, /** @type {string} */ name, /** @type {() => void} */ again) => askFor({
  title: t.dropTitle(name), go: texts.keys.delete, loss: true,
  command: () => `etcdctl ${kind} delete ${word(name)}`,
  about: () => m("p", kind === "user" ? t.dropUser : t.dropRole),
  run: async () => {
    await call(`/v3/auth/${kind}/delete`, { [kind === "user" ? "name" : "role"]: name });
    again();
  },
});
/** Explains why the console does not delete one of the cluster's own users. @param {string} name */
function refuseDrop(name) {
  const host = hostOf(name);
  showCommands(host === undefined ? { title: t.neededTitle(name), about: t.neededRoot } : {
    title: t.neededTitle(name), about: t.neededHost(host),
    commands: () => [[t.removeHost, `chorad cluster remove ${word(host)}`]],
  });
}
const addRole = (/** @type {() => void} */ again) => askFor({
  title: t.addRole, go: t.addRole, fields: [{ name: "name", label: texts.login.name }],
  ready: ({ name }) => name !== "", command: ({ name }) => `etcdctl role add ${word(name || "NAME")}`,
  run: async ({ name }) => {
    await call("/v3/auth/role/add", { name });
    again();
  },
});
const give = (/** @type {string} */ user, /** @type {string[]} */ roles, /** @type {() => void} */ again) => askFor({
  title: t.giveTitle(user), go: t.give,
  fields: [{ name: "role", label: t.role, value: roles[0], options: roles.map((role) => [role, role]) }],
  command: ({ role }) => `etcdctl user grant-role ${word(user, role)}`,
  run: async ({ role }) => {
    await call("/v3/auth/user/grant", { user, role });
    again();
  },
});
const allow = (/** @type {string} */ role, /** @type {() => void} */ again) => askFor({
  title: t.allowTitle(role), go: t.allow,
  fields: [{ name: "key", label: t.keyOrPrefix, value: "/" }, {
    name: "prefix", label: t.prefix, type: "check", value: true,
  },
    { name: "type", label: t.what, value: "READWRITE", options: Object.entries(t.types) }],
  command: ({ key, prefix, type }) => `etcdctl role grant-permission ${commandArguments([fromText(role), type.toLowerCase(), read(key)], [prefix && "--prefix"])}`,
  run: async ({ key, prefix, type }) => {
    await grant({ role, key: read(key), prefix, type });
    again();
  },
});

/** What is left to do until users are asked for. attrs: all, again */
const Enabling = {
  view: ({ attrs: { all, again } }) => {
    const root = all.users.find((/** @type {any} */ one) => one.name === "root");
    const isRoot = root?.roles.includes("root");
    const enable = () => askFor({
      title: t.enable, go: t.enable, loss: true, command: () => "etcdctl auth enable",
      about: () => m("p", t.enableAbout),
      run: async () => {
        await call("/v3/auth/enable");
        await refresh();
        again();
      },
    });
    const grantRoot = async () => {
      if (
        !all.roles.some((/** @type {any} */ one) => one.name === "root")
      ) await call("/v3/auth/role/add", { name: "root" });
      await call("/v3/auth/user/grant", { user: "root", role: "root" });
    };
    const step = (/** @type {boolean} */ done, /** @type {string} */ text, /** @type {any} */ button) => m(
      "li", [text, " ", done ? m("span.ok", t.done) : button],
    );
    return m("section.fields", [
      m("p", t.off),
      !session.readOnly && m("ol.steps", [
        step(!!root, t.stepUser, m("button", { onclick: () => addUser(again, "root") }, t.addUser + "…")),
        step(
          isRoot, t.stepRole,
          m("button", { disabled: !root, onclick: () => grantRoot().then(again, complain) }, t.give),
        ),
        step(false, t.stepEnable, m("button", { disabled: !isRoot, onclick: enable }, t.enable + "…")),
      ]),
    ]);
  },
};

const disable = (/** @type {() => void} */ again) => askFor({
  title: t.disable, go: t.disable, loss: true, command: () => "etcdctl auth disable",
  about: () => m("p", t.disableAbout),
  run: async () => {
    await call("/v3/auth/disable");
    await refresh();
    again();
  },
});

/** attrs: all, again */
const Tables = {
  view: ({ attrs: { all, again } }) => {
    const can = !session.readOnly;
    const free = (/** @type {any} */ user) => all.roles.map((/** @type {any} */ one) => one.name).filter(
      (/** @type {string} */ name) => !user.roles.includes(name),
    );
    return [
      m("section.fields", [
        m(".row", [
          m("h2", t.users), m(".gap"),
          can && m("button", { onclick: () => addUser(again) }, [icon("plus", 12), t.addUser]),
        ]),
        all.users.length ? m(".scroll", m("table", m("tbody", all.users.map((/** @type {any} */ user) => m("tr", { key: "=" + user.name }, [
          m("td", m("b", user.name)),
          m("td.wrap", user.roles.map((/** @type {string} */ role) => m("span.tag.chip", [
            role,
            can && !(role === "root" && isClusterUser(user.name)) && cross(
              t.take(role, user.name), () => call("/v3/auth/user/revoke", { name: user.name, role }), again,
            ),
          ]))),
          m("td.right", can && [
            rowButton(t.give, user.name, () => give(user.name, free(user), again), !free(user).length), " ",
            rowButton(t.change, user.name, () => password(user.name)), " ",
            rowButton(
              texts.keys.delete, `${t.user} ${user.name}`,
              () => (isClusterUser(user.name) ? refuseDrop(user.name) : drop("user", user.name, again)),
            ),
          ]),
        ]))))) : m("p.dim", t.noUsers),
      ]),
      m("section.fields", [
        m(".row", [
          m("h2", t.roles), m(".gap"),
          can && m("button", { onclick: () => addRole(again) }, [icon("plus", 12), t.addRole]),
        ]),
        all.roles.length ? m(".scroll", m("table", m("tbody", all.roles.map((/** @type {any} */ role) => m("tr", { key: "=" + role.name }, [
          m("td", m("b", role.name)),
          m("td.wrap", role.name === "root" ? m("span.dim", t.everything) : role.grants.length ? role.grants.map((/** @type {any} */ one) => m(".row", [
            m("span.dim.kind", t.types[one.type]),
            m(
              "a.mono", { href: href("keys", { in: one.end ? one.key : "", key: one.end ? "" : one.key }) },
              rangeWords(one),
            ),
            can && cross(texts.inRow(t.forbid, `${role.name}, ${rangeWords(one)}`), () => revoke(role.name, one), again),
          ])) : m("span.dim", t.nothing)),
          m(
            "td.right",
            can && [
              rowButton(t.allow, role.name, () => allow(role.name, again), role.name === "root"), " ",
              rowButton(
                texts.keys.delete, `${t.role} ${role.name}`, () => drop("role", role.name, again), role.name === "root",
              ),
            ],
          ),
        ]))))) : m("p.dim", t.noRoles),
      ]),
    ];
  },
};

/** Lists the records without a way to delete them, which could revive certificates. @param {string[]} records */
const recordList = (records) => m("details.records", [
  m("summary", t.records(records.length)),
  m(".fields", [m("p.dim", t.recordsAbout), m("ul.mono", records.map((name) => m("li", name)))]),
]);

export default function Access() {
  /** @type {Rights | undefined} */
  let all;
  /** @type {import("./permissions.js").OwnRights | undefined} */
  let mine;
  /** @type {unknown} */
  let failure;
  const control = new AbortController();
  const look = async () => {
    try {
      if (!session.known) await refresh();
      if (session.root) [all, mine] = [await rights(control.signal), undefined];
      else [all, mine] = [undefined, session.user ? await ownRights(control.signal) : undefined];
      failure = undefined;
    } catch (error) {
      if (!control.signal.aborted) failure = error;
    }
    m.redraw();
  };
  const unbind = bind({ r: look });
  return {
    oninit: look,
    onremove: () => {
      control.abort();
      unbind();
    },
    view: () => m(".sheet.narrow", [
      m("header", [
        m("h1", texts.pages.access), session.auth && session.user && m("span.dim", t.you(session.user)),
        m(".gap"),
        all?.enabled && !session.readOnly && m("button", { onclick: () => disable(look) }, t.disable + "…"),
      ]),
      failure && [
        m("p.bad[role=alert]", texts.explain(failure)), m("button", { onclick: look }, texts.retry),
      ],
      !all && !mine && !failure && m("p.dim", texts.loading),
      mine && ownPermissions(mine),
      all && !all.enabled && m(Enabling, { all, again: look }),
      m(May, { users: all?.users.map((one) => one.name) ?? [] }),
      all && [applicationsSection(all), m(Tables, { all, again: look }), all.records.length > 0 && recordList(all.records)],
      all?.cut && m("p.warn", t.first(MOST)),
    ]),
  };
}
