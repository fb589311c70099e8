// What fills the store, and the way out when it is full.
import m from "mithril";
import { own } from "../core/api.js";
import { named, show, unnamed } from "../core/bytes.js";
import { href } from "../core/router.js";
import { number, size } from "../model/units.js";
import { compact, defragment, defragmentAll, disarm } from "./members.js";
import { texts } from "../texts.js";

const t = texts.space;

const ROWS_SHOWN = 30;

/** @typedef {{keys: number, bytes: number, past_bytes: number}} Usage */

/** @type {(label: string, usage: Usage) => any} */
const summaryRow = (label, usage) => m("tr.dim", [
  m("td", label), m("td.right", number(usage.keys)), m("td.right", size(usage.bytes)),
  m("td.right", size(usage.past_bytes)), m("td.right", size(usage.bytes + usage.past_bytes)), m("td.bars"),
]);

/** @type {(label: string, bytes: number) => any} */
const totalRow = (label, bytes) => m("tr.dim", [
  m("td", { colspan: 4 }, label), m("td.right", size(bytes)), m("td.bars"),
]);

/**
 * Returns the rows that, with the folders shown, add up to the database.
 * @type {(space: any) => any}
 */
function remainder(space) {
  const smaller = { ...space.smaller };
  for (const item of space.items.slice(ROWS_SHOWN)) {
    smaller.rows++;
    for (const field of ["keys", "bytes", "past_bytes"]) smaller[field] += item[field];
  }
  const { outside } = space;
  return m("tfoot", [
    smaller.rows > 0 && summaryRow(t.smaller(number(smaller.rows)), smaller),
    outside && outside.bytes + outside.past_bytes > 0 && summaryRow(t.outside, outside),
    space.leases > 0 && totalRow(t.leases(space.leases), space.lease_bytes),
    outside && [totalRow(t.overhead, space.overhead_bytes - space.lease_bytes), totalRow(t.database, space.db_size)],
  ]);
}

/** @type {(limit: any) => number} */
const usedShare = (limit) => (limit.limit_bytes > 0 ? limit.used_bytes / limit.limit_bytes : 1);

/** @type {(limit: any) => any} */
const limitState = (limit) => (
  limit.refusing ? m("span.bad", t.refusing) : usedShare(limit) >= 0.9 && m("span.warn", t.full)
);

/** @type {(a: any, b: any) => number} */
const worstFirst = (a, b) => Number(Boolean(b.refusing)) - Number(Boolean(a.refusing)) || usedShare(b) - usedShare(a);

/** @type {(limit: any) => any} */
const limitRow = (limit) => m("tr", [
  m("td", [m("span.mono", show(unnamed(limit, "k") ?? "")), " ", limitState(limit)]),
  m("td.right", size(limit.used_bytes)), m("td.right", size(limit.limit_bytes)),
  m("td.bars", m("svg", { width: "100%", height: 8, "aria-hidden": "true" }, [
    m("rect.free", { width: "100%", height: 8 }),
    m("rect", { width: `${Math.min(usedShare(limit), 1) * 100}%`, height: 8 }),
  ])),
]);

/** @type {(limit: any) => any} */
const folderLimitRow = (limit) => m("tr.dim", [
  m("td", { colspan: 2 }, [t.eachFolder, " ", m("span.mono", show(unnamed(limit, "k") ?? ""))]),
  m("td.right", size(limit.limit_bytes)), m("td.bars"),
]);

/** @type {(space: any) => any} */
const limitTable = ({ limits, folder_limits: folderLimits }) => limits.length + folderLimits.length > 0 && m(".scroll", m("table.limits", [
  m("thead", m("tr", [m("th", t.limited), m("th.right", t.used), m("th.right", t.limit), m("th.bars")])),
  m("tbody", [
    [...limits].sort(worstFirst).slice(0, ROWS_SHOWN).map(limitRow), folderLimits.slice(0, ROWS_SHOWN).map(folderLimitRow),
  ]),
]));

/** attrs: open (with the steps that free space), reveal (without them), all (the cluster), again */
export function Space({ attrs: first }) {
  /** @type {any} */
  let told;
  let [lacks, at, reveals] = [false, "", Boolean(first.open || first.reveal)];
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
  // A link to this section scrolls to it, once the table has its rows.
  const reveal = (/** @type {{dom: Element}} */ { dom }) => {
    if (!reveals || !told) return;
    reveals = false;
    dom.scrollIntoView();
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
      return m("section.fields", { onupdate: reveal }, [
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
          t.exact,
          told.at_least && [" ", m("span.warn", t.part)],
        ]),
        !told && !lacks && m("p.dim", texts.loading), told && !told.items.length && m("p.dim", texts.keys.emptyStore),
        (told?.items.length > 0 || told?.leases > 0) && m(".scroll", m("table", [
          m("thead", m("tr", [
            m("th", t.prefix), m("th.right", t.keys), m("th.right", t.live), m("th.right", t.past),
            m("th.right", t.total), m("th.bars"),
          ])),
          m("tbody", told.items.slice(0, ROWS_SHOWN).map((/** @type {any} */ one) => {
            const key = unnamed(one, "k") ?? "";
            return m("tr", { key: "=" + key }, [
              m("td.mono", key.endsWith("/") ? m(
                "a",
                { href: href("cluster", { space: 1 }), onclick: (/** @type {Event} */ event) => { event.preventDefault(); look(key); } },
                show(key),
              ) : m("a", { href: href("keys", { in: key.slice(0, key.lastIndexOf("/") + 1), key }) }, show(key))),
              m("td.right", number(one.keys)), m("td.right", size(one.bytes)),
              m("td.right", size(one.past_bytes)), m("td.right", size(one.bytes + one.past_bytes)),
              m("td.bars", m("svg", { width: "100%", height: 8, "aria-hidden": "true" }, [
                m("rect.free", { width: `${(one.bytes + one.past_bytes) / most * 100}%`, height: 8 }),
                m("rect", { width: `${one.bytes / most * 100}%`, height: 8 }),
              ])),
            ]);
          })),
          remainder(told),
        ])),
        told && limitTable(told),
      ]);
    },
  };
}
