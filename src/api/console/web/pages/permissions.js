// Shows the roles and permissions of a user who lacks the root role.
import m from "mithril";
import { own } from "../core/api.js";
import { prefixEnd, toText, unnamed } from "../core/bytes.js";
import { href } from "../core/router.js";
import { rangeWords } from "../model/rights.js";
import { texts } from "../texts.js";

/** @typedef {import("../model/rights.js").Grant & {role: string}} Permission */
/** @typedef {{roles: string[], permissions: Permission[], truncated: boolean}} OwnRights */

const t = texts.access;

/** @param {AbortSignal} signal @returns {Promise<OwnRights>} */
export async function ownRights(signal) {
  const response = await own("permit", {}, signal);
  if (!response) throw new Error(texts.lacks);
  return {
    roles: response.roles ?? [], truncated: response.at_least ?? false,
    permissions: (response.ranges ?? []).map((/** @type {any} */ range) => ({
      role: toText(unnamed(range, "role") ?? "") ?? "", key: unnamed(range, "k") ?? "", end: unnamed(range, "end") ?? "",
      type: range.read && range.write ? "READWRITE" : range.write ? "WRITE" : "READ",
    })),
  };
}

/** Links a single key or a prefix to the Keys page. @param {import("../model/rights.js").Grant} permission */
export function keysOf(permission) {
  const { key, end, type } = permission;
  const browsable = type !== "WRITE" && (!end || end === prefixEnd(key));
  if (!browsable) return rangeWords(permission);
  return m("a", { href: href("keys", end ? { in: key } : { key }) }, rangeWords(permission));
}

/** @param {OwnRights} rights */
export const ownPermissions = ({ roles, permissions, truncated }) => m("section.fields.own", [
  m("h2", t.own),
  roles.length ? m("p", [m("span.dim", t.roles), " ", roles.map((role) => m("span.tag.chip", role))]) : m("p", t.ownNoRoles),
  permissions.length > 0 && m(".scroll", m("table", [
    m("thead", m("tr", [m("th", t.range), m("th", t.what), m("th", t.role)])),
    m("tbody", permissions.map((permission) => m("tr", [
      m("td.mono.wrap", keysOf(permission)), m("td", t.types[permission.type]), m("td", permission.role),
    ]))),
  ])),
  truncated && m("p.warn", t.firstPermissions(permissions.length)),
  m("p.dim", t.ownAbout),
]);
