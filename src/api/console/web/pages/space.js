// What fills the store, and the way out when it is full.
import m from "mithril";
import { own } from "../core/api.js";
import { named, show, unnamed } from "../core/bytes.js";
import { href } from "../core/router.js";
import { number, size } from "../model/units.js";
import { compact, defragment, defragmentAll, disarm } from "./members.js";
import { texts } from "../texts.js";

const t = texts.space;

/** attrs: open (asked for), all (the cluster), again */
export function Space({ attrs: first }) {
  /** @type {any} */
  let told;
  let [lacks, at] = [false, ""];
  const look = async (/** @type {string} */ prefix) => {
    at = prefix;
    try {
      told = await own("space", { ...named("prefix", prefix), sep: "/" });
      lacks = !told;
      const only = told?.items.length === 1 ? unnamed(told.items[0], "k") ?? "" : "";
      if (only.endsWith("/") && only !== prefix) return look(only); // nothing to compare up here
    } catch {
      lacks = true;
    }
    m.redraw();
  };
  return {
    oninit: () => { look(""); },
    view: ({ attrs: { all, again } }) => {
      const self = all.members.find((/** @type {any} */ one) => one.self);
      const full = all.members.filter((/** @type {any} */ one) => one.alarms?.includes("NOSPACE"));
      if (lacks && !full.length && !first.open) return null;
      const most = Math.max(
        1, ...(told?.items ?? []).map((/** @type {any} */ one) => one.bytes + one.past_bytes)
      );
      return m("section.fields", [
        m("h1", t.title),
        (full.length > 0 || first.open) && m("ol.steps", [
          m("li", t.see),
          m(
            "li",
            [t.compact, " ", m("button", { onclick: () => compact(again) }, texts.cluster.compact + "…")],
          ),
          m("li", [
            t.defrag, " ",
            m("button", {
              onclick: () => (all.members.length > 1 ? defragmentAll(all, again) : defragment(self, again)),
            }, texts.cluster.defrag + "…"),
          ]),
          m("li", [
            t.disarm, " ",
            full.length > 0 && m(
              "button", { onclick: () => disarm(full, "NOSPACE", again) }, texts.cluster.disarm + "…",
            ),
          ]),
        ]),
        told && m("p.dim", [
          at && [m("button", { onclick: () => look("") }, texts.keys.root), " ", m("code", show(at)), " "],
          told.sampled < 1 ? t.sampled(Math.round(told.sampled * 100)) : t.exact,
          told.at_least && [" ", m("span.warn", t.part)],
        ]),
        !told && !lacks && m("p.dim", texts.loading), told && !told.items.length && m("p.dim", texts.keys.emptyStore),
        told?.items.length > 0 && m(".scroll", m("table", [
          m("thead", m("tr", [
            m("th", t.prefix), m("th.right", t.keys), m("th.right", t.live), m("th.right", t.past),
            m("th.bars"),
          ])),
          m("tbody", told.items.slice(0, 30).map((/** @type {any} */ one) => {
            const key = unnamed(one, "k") ?? "";
            return m("tr", { key: "=" + key }, [
              m("td.mono", key.endsWith("/") ? m(
                "a",
                { href: href("cluster", { space: 1 }), onclick: (/** @type {Event} */ event) => { event.preventDefault(); look(key); } },
                show(key),
              ) : m("a", { href: href("keys", { in: key.slice(0, key.lastIndexOf("/") + 1), key }) }, show(key))),
              m("td.right", number(one.keys)), m("td.right", size(one.bytes)),
              m("td.right", size(one.past_bytes)),
              m("td.bars", m("svg", { width: "100%", height: 8, "aria-hidden": "true" }, [
                m("rect.free", { width: `${(one.bytes + one.past_bytes) / most * 100}%`, height: 8 }),
                m("rect", { width: `${one.bytes / most * 100}%`, height: 8 }),
              ])),
            ]);
          })),
        ])),
      ]);
    },
  };
}
