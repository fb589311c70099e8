// Leases: how long each has, and its keys.
import m from "mithril";
import { call } from "../core/api.js";
import { show } from "../core/bytes.js";
import { here, href, place } from "../core/router.js";
import { session } from "../core/session.js";
import { bind } from "../core/shortcuts.js";
import { id, number, span } from "../model/units.js";
import { icon } from "../parts/icon.js";
import { askFor } from "../parts/form.js";
import { complain, tell } from "../parts/notice.js";
import { texts } from "../texts.js";
import { leaseTexts } from "../texts_leases.js";

/** @typedef {{id: string, left: number, granted: number, keys: string[], at: number}} Lease */

const t = leaseTexts;
const MOST = 200; // leases whose time is asked for
const EVERY = 5000;

/** @param {string} lease @param {AbortSignal} signal @returns {Promise<Lease | null>} */
async function about(lease, signal) {
  const answer = await call("/v3/lease/timetolive", { ID: lease, keys: true }, signal);
  const left = Number(answer.TTL ?? 0);
  return left < 0 ? null : {
    id: lease, left, granted: Number(answer.grantedTTL), keys: (answer.keys ?? []).map(atob), at: Date.now(),
  };
}

const grant = (/** @type {() => void} */ again) => askFor({
  title: t.grant, go: t.grant, fields: [{ name: "ttl", label: t.seconds, value: "60" }],
  ready: ({ ttl }) => /^\s*[1-9]\d*\s*$/.test(ttl),
  about: () => m("p", t.grantAbout), command: ({ ttl }) => `etcdctl lease grant ${ttl}`,
  run: async ({ ttl }) => {
    const answer = await call("/v3/lease/grant", { TTL: ttl.trim() });
    again();
    return t.granted(id(answer.ID));
  },
});

const revoke = (/** @type {Lease} */ lease, /** @type {() => void} */ again) => askFor({
  title: t.revokeTitle(id(lease.id)), go: t.revoke, loss: true,
  command: () => `etcdctl lease revoke ${id(lease.id)}`,
  about: () => [
    m("p", t.revokeAbout(lease.keys.length)),
    lease.keys.length > 0 && m(
      ".diff", lease.keys.slice(0, 100).map((key) => m("div", m("span", show(key)))),
    ),
  ],
  run: async () => {
    await call("/v3/lease/revoke", { ID: lease.id });
    again();
  },
});

export default function Leases() {
  /** @type {Lease[] | undefined} */
  let all;
  let count = 0;
  /** @type {unknown} */
  let failure;
  let [timer, ticks] = [0, 0];
  const control = new AbortController();

  const look = async () => {
    clearTimeout(timer);
    const { signal } = control;
    try {
      const answer = document.hidden ? null : await call("/v3/lease/leases", {}, signal);
      if (answer) {
        const ids = (answer.leases ?? []).map((/** @type {any} */ one) => one.ID);
        count = ids.length;
        if (place.params.id && !ids.slice(0, MOST).includes(place.params.id)) ids.unshift(place.params.id);
        const told = await Promise.all(
          ids.slice(0, MOST).map((/** @type {string} */ one) => about(one, signal)),
        );
        all = told.filter((one) => one !== null).sort((a, b) => a.left - b.left);
        failure = undefined;
      }
    } catch (error) {
      if (signal.aborted) return;
      failure = error;
    }
    m.redraw();
    timer = setTimeout(look, EVERY);
  };
  const keep = async (/** @type {Lease} */ lease) => {
    try {
      await call("/v3/lease/keepalive", { ID: lease.id });
      tell(t.kept);
      look();
    } catch (error) {
      complain(error);
    }
  };
  const row = (/** @type {Lease} */ lease) => {
    const left = Math.max(0, lease.left - (Date.now() - lease.at) / 1000);
    const open = place.params.id === lease.id;
    return m("tr", { key: lease.id, class: open ? "open" : "" }, [
      m(
        "td.mono",
        m("a", { href: here({ id: open ? "" : lease.id }), "aria-expanded": String(open) }, id(lease.id)),
      ),
      m(
        "td.right", { class: left < 10 ? "warn" : "" }, span(left),
      ), m("td.bars", m("svg", { width: "100%", height: 4, "aria-hidden": "true" }, [
        m("rect.free", { width: "100%", height: 4 }),
        m(
          "rect",
          {
            width: `${Math.min(100, left / lease.granted * 100)}%`, height: 4, class: left < 10 ? "warn" : "",
          },
        ),
      ])),
      m("td.right.dim", span(lease.granted)),
      m("td.wrap.mono", lease.keys.slice(0, open ? 500 : 3).map((key) => [
        m("a", { href: href("keys", { in: key.slice(0, key.lastIndexOf("/") + 1), key }) }, show(key)),
        m("br"),
      ]),
        !open && lease.keys.length > 3 && m(
          "a.dim", { href: here({ id: lease.id }) }, t.more(lease.keys.length - 3),
        ), !lease.keys.length && m("span.dim", t.noKeys)),
      m(
        "td.right",
        !session.readOnly && [
          m("button", { "aria-label": texts.inRow(t.keep, id(lease.id)), onclick: () => keep(lease), title: t.keepAbout }, t.keep), " ",
          m("button", { "aria-label": texts.inRow(t.revoke, id(lease.id)), onclick: () => revoke(lease, look) }, t.revoke + "…"),
        ],
      ),
    ]);
  };
  const unbind = bind({ r: look });
  return {
    oninit: () => {
      look();
      ticks = setInterval(() => !document.hidden && m.redraw(), 1000);
    },
    onremove: () => {
      control.abort();
      unbind();
      clearTimeout(timer);
      clearInterval(ticks);
    },
    view: () => m(".sheet", [
      m("header", [
        m("h1", texts.pages.leases), all && m("span.dim", number(count)), m(".gap"),
        !session.readOnly && m("button", { onclick: () => grant(look) }, [icon("plus", 12), t.grant]),
      ]),
      failure && m("p.bad[role=alert]", texts.explain(failure)),
      !all && !failure && m("p.dim", texts.loading),
      all && (all.length ? m(".scroll", m("table.leases", [
        m("thead", m(
          "tr",
          [m("th", t.id), m("th.right", t.left), m("th"), m("th.right", t.of), m("th", t.keys), m("th")],
        )),
        m("tbody", all.map(row)),
      ])) : m(".empty", [m("p", t.none), m("p.dim", t.what)])),
      count > MOST && m("p.dim", t.first(MOST)),
    ]),
  };
}
