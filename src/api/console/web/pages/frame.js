// The frame around the pages: rail, top bar, what has to be known, and the page the
// URL names.
import m from "mithril";
import { link } from "../core/api.js";
import { show } from "../core/bytes.js";
import { consoleOf, learn, others } from "../core/consoles.js";
import { later } from "../core/once.js";
import { here, href, listen, place } from "../core/router.js";
import { refresh, session } from "../core/session.js";
import { again, bind, listenToKeys } from "../core/shortcuts.js";
import { Asked } from "../parts/dialog.js";
import { healthBanner } from "../parts/health.js";
import { icon } from "../parts/icon.js";
import { Menu } from "../parts/menu.js";
import { Notices } from "../parts/notice.js";
import { Top, applyTheme } from "./top.js";
import { Login } from "./login.js";
import { Keys } from "./keys.js";
import { texts } from "../texts.js";

/** Those that aren't here yet are fetched, all at once. */
const pages = later(() => import("./later.js"), m.redraw);
const RAIL = /** @type {const} */ (["keys", "search", "changes", "leases", "access", "cluster", "query"]);
const LOOK_EVERY = 5000;
const LOOK_FOR_LEADER = 1000;

/** What the frame knows of the member. `admitted`: the user has had access since the page was loaded. */
const state = { reached: true, wait: 1, next: 0, wantsLogin: false, admitted: false, alarms: /** @type {string[]} */ ([]) };

const Loading = { view: () => m(".empty.dim", texts.loading) };

/** @param {string} name */
const pageOf = (name) => (name === "keys" ? Keys : name in texts.pages && (pages()?.[name] ?? Loading));

let timer = 0;
const lookIn = (/** @type {number} */ wait) => {
  clearTimeout(timer);
  state.next = Date.now() + wait;
  timer = setTimeout(look, wait);
};

function pollMembers() {
  if (!session.auth || session.user) learn().then(m.redraw);
}

async function look() {
  if (!document.hidden || !session.known) {
    await refresh().then(pollMembers, () => {}); // what fails has been told to `reach`
    m.redraw();
  }
  state.wait = state.reached || link.standby ? 1 : Math.min(state.wait * 2, 8);
  if (!state.reached) lookIn(state.wait * 1000);
  else lookIn(session.leader === "0" ? LOOK_FOR_LEADER : LOOK_EVERY);
}

/**
 * Takes note of each call whether the member answers.
 * @param {boolean} reached
 */
function reach(reached) {
  if (reached === state.reached) return;
  state.reached = reached;
  if (reached) again();
  else lookIn(1000);
  m.redraw();
}

/** Starts what goes on behind the pages. */
export function begin() {
  applyTheme();
  listen(() => m.redraw());
  listenToKeys();
  link.onreach = reach;
  link.onlogin = () => {
    state.wantsLogin = true;
    m.redraw();
  };
  const jump = (/** @type {string} */ page) => () => { location.hash = href(page); };
  bind({
    "g k": jump("keys"), "g s": jump("search"), "g h": jump("changes"), "g l": jump("leases"),
    "g a": jump("access"), "g c": jump("cluster"), "g q": jump("query"),
  });
  setInterval(() => !state.reached && m.redraw(), 1000);
  look();
}

const Rail = {
  view: () => m("nav.rail", { "aria-label": texts.frame.navigation }, RAIL.map((name) => m("a", {
    href: href(name), "aria-current": (["table", "history"].includes(place.page) ? "keys" : place.page) === name ? "page" : false,
  }, [icon(name, 18), texts.pages[name]]))),
};

/** Focuses the open key's first action, or else the key list, or else the page. */
function skipToContent() {
  const targets = [".value .bar .gap ~ :is(button:enabled, a)", ".list", "main"].map((selector) => document.querySelector(selector));
  /** @type {HTMLElement} */ (targets.find(Boolean)).focus();
}

const Told = {
  view: () => m(".told", { role: "status" }, [
    !state.reached && m(".bad", [
      link.standby
        ? texts.frame.standby(link.standby.message, link.standby.repair_percent)
        : texts.frame.offline(Math.max(0, Math.ceil((state.next - Date.now()) / 1000))),
      m(".gap"),
      others().length > 0 && m("span", texts.frame.others),
      others().map((one) => m("a", { href: consoleOf(one) }, one.name)),
    ]),
    state.reached && session.known && healthBanner(),
    session.alarms.includes("NOSPACE") && m(
      ".bad",
      [texts.frame.nospace, m(".gap"), m("a", { href: href("cluster", { space: 1 }) }, texts.frame.wayOut)],
    ),
    session.alarms.includes("CORRUPT") && m(
      ".bad", [texts.frame.corrupt, m(".gap"), m("a", { href: href("cluster") }, texts.frame.seeMembers)],
    ),
    place.params.rev && ["keys", "table"].includes(place.page) && m(".past", [
      texts.frame.past(place.params.rev), m(".gap"),
      m("a", { href: here({ rev: "" }) }, texts.frame.toNow),
    ]),
  ]),
};

export const Frame = {
  view: () => {
    const page = pageOf(place.page);
    document.title = `${place.params.key ? show(place.params.key.split("/").at(-1)) + " · " : ""}${texts.pages[place.page] ?? place.page} · ${session.name ? session.name + " · " : ""}${texts.frame.product}`;
    state.admitted ||= session.known && (!session.auth || session.user !== "");
    // Before the first login, the page has only errors to show. Later, it may hold unsaved work.
    const blank = state.wantsLogin && !state.admitted;
    return m(".frame", { class: state.reached ? "" : "offline" }, [
      m("button.skip", { onclick: skipToContent }, texts.frame.skip),
      m(Rail), m(Top, { reached: state.reached }), m(Told),
      m(
        "main.page[tabindex=-1]", { class: state.wantsLogin ? "awaiting-login" : "" },
        !blank && (page ? m(page) : m(".empty", texts.frame.notFound)),
      ),
      m(Asked), state.wantsLogin && m(Login, { ondone: () => {
        state.wantsLogin = false;
        pollMembers();
        again();
      } }), m(Menu), m(Notices),
    ]);
  },
};
