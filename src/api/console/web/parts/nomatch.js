// Explains why a prefix lists no key: there is none, or the user may not read it.
import m from "mithril";
import { show } from "../core/bytes.js";
import { href, place } from "../core/router.js";
import { readableUnder } from "../core/session.js";
import { texts } from "../texts.js";

const t = texts.keys;

/** @param {import("../core/bytes.js").Bytes} prefix */
export function noMatch(prefix) {
  const readable = readableUnder(prefix);
  if (!prefix && readable === "all") {
    return m(".empty.gap", [m("h2", t.emptyStore), m("p.dim", t.emptyHow), m("pre", "etcdctl put /app/greeting hello")]);
  }
  const term = prefix.split(place.params.sep || "/").filter(Boolean).at(-1);
  return m(".empty.gap", [
    m("p", [t.empty[readable], prefix && [` ${t.withPrefix} `, m("code", show(prefix))]]),
    readable !== "all" && m("a", { href: href("access") }, t.seePermissions),
    term && m("a", { href: href("search", { any: term, rev: place.params.rev }) }, t.searchFor(show(term))),
  ]);
}
