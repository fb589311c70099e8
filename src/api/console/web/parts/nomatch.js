// Explains why a prefix lists no key: there is none, or the user may not read it.
import m from "mithril";
import { show } from "../core/bytes.js";
import { href, place } from "../core/router.js";
import { readableUnder } from "../core/session.js";
import { texts } from "../texts.js";

const t = texts.keys;

/** @param {string} text @param {import("../core/bytes.js").Bytes} prefix */
const withPrefix = (text, prefix) => [text, prefix && [` ${t.withPrefix} `, m("code", show(prefix))]];

/** The reason for an empty result if the user may read no key with the prefix; otherwise null. */
export const forbidden = (prefix = "") => (readableUnder(prefix) === "none" ? withPrefix(t.empty.none, prefix) : null);

/** @param {import("../core/bytes.js").Bytes} prefix */
export function noMatch(prefix) {
  const readable = readableUnder(prefix);
  if (!prefix && readable === "all") {
    return m(".empty.gap", [m("h2", t.emptyStore), m("p.dim", t.emptyHow), m("pre", "etcdctl put /app/greeting hello")]);
  }
  const term = prefix.split(place.params.sep || "/").filter(Boolean).at(-1);
  return m(".empty.gap", [
    m("p", withPrefix(t.empty[readable], prefix)),
    readable !== "all" && m("a", { href: href("access") }, t.seePermissions),
    term && m("a", { href: href("search", { any: term, rev: place.params.rev }) }, t.searchFor(show(term))),
  ]);
}
