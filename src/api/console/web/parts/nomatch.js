// Reports that a prefix matches no key, and offers to search for its last segment instead.
import m from "mithril";
import { show } from "../core/bytes.js";
import { href, place } from "../core/router.js";
import { texts } from "../texts.js";

/** @param {import("../core/bytes.js").Bytes} prefix */
export function noMatch(prefix) {
  const term = prefix.split(place.params.sep || "/").filter(Boolean).at(-1);
  return m(".empty.gap", [
    m("p", prefix ? [texts.keys.emptyFolder, " ", m("code", show(prefix))] : texts.keys.emptyStore),
    term && m("a", { href: href("search", { any: term, rev: place.params.rev }) }, texts.keys.searchFor(show(term))),
  ]);
}
