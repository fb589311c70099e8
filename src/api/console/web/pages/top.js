// The top bar: which member answers, the path box, the revision, the user.
import m from "mithril";
import { read, show } from "../core/bytes.js";
import { go, here, href, place } from "../core/router.js";
import { logout, session } from "../core/session.js";
import { bind, onEnter, onLeave, settings } from "../core/shortcuts.js";
import { get } from "../model/write.js";
import { page } from "../model/folder.js";
import { digits, number } from "../model/units.js";
import { Dialog, ask, dismiss } from "../parts/dialog.js";
import { healthSummary } from "../parts/health.js";
import { icon } from "../parts/icon.js";
import { menuButton } from "../parts/menu.js";
import { complain } from "../parts/notice.js";
import { texts } from "../texts.js";

const THEMES = ["", "light", "dark"];
export function applyTheme() {
  document.documentElement.dataset.theme = localStorage.getItem("chorad.theme") ?? "";
}
function nextTheme() {
  const now = THEMES.indexOf(document.documentElement.dataset.theme ?? "");
  localStorage.setItem("chorad.theme", THEMES[(now + 1) % THEMES.length]);
  applyTheme();
}

/** Goes to a key or a folder by its name; suggests what there is. */
function Path() {
  /** @type {string | undefined} */
  let typed;
  /** @type {import("../model/listing.js").Item[]} */
  let found = [];
  let [at, timer] = [-1, 0];
  let control = new AbortController();

  const look = () => {
    clearTimeout(timer);
    timer = setTimeout(async () => {
      control.abort();
      control = new AbortController();
      const wanted = {
        prefix: read(typed ?? ""), sep: place.params.sep || "/", limit: 12,
        rev: Number(place.params.rev ?? 0),
      };
      const answer = await page(wanted, 0, control.signal).catch(() => null);
      if (!answer || typed === undefined) return;
      [found, at] = [answer.items, -1];
      m.redraw();
    }, 100);
  };
  const close = () => {
    typed = undefined;
    found = [];
  };
  /**
   * A key that there is, else the folder.
   * @param {string} key
   */
  const visit = async (key) => {
    close();
    const params = { flat: place.params.flat, sep: place.params.sep, rev: place.params.rev };
    const sep = place.params.sep || "/";
    const folder = key.slice(0, key.lastIndexOf(sep) + sep.length);
    try {
      const kv = key && await get(key, Number(place.params.rev ?? 0));
      if (kv) go("keys", { ...params, in: folder, key });
      else go("keys", { ...params, in: folder, starts: key.slice(folder.length) });
    } catch (error) {
      complain(error);
    }
  };
  const keydown = (/** @type {KeyboardEvent & {target: HTMLInputElement}} */ event) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step) at = Math.max(-1, Math.min(found.length - 1, at + step));
    else if (event.key === "Tab" && !event.shiftKey && found.length && typed !== undefined) {
      typed = show(found[Math.max(0, at)].key);
      look();
    } else if (event.key === "Enter") {
      visit(at >= 0 ? found[at].key : read(event.target.value));
      event.target.blur();
    } else if (event.key === "Escape") {
      close();
      event.target.blur();
    } else return;
    event.preventDefault();
  };
  return {
    view: () => m(".path", [
      m("input[role=combobox]", {
        id: "path", type: "text", placeholder: texts.frame.path, "aria-label": texts.frame.path,
        spellcheck: false, autocomplete: "off",
        "aria-expanded": String(found.length > 0), "aria-controls": "suggest",
        "aria-activedescendant": at >= 0 ? "suggest-" + at : false,
        value: typed ?? show(place.params.key ?? (place.params.in ?? "") + (place.params.starts ?? "")),
        oninput: (/** @type {any} */ event) => {
          typed = event.target.value;
          look();
        },
        onkeydown: keydown, onblur: onLeave(close), onfocus: (/** @type {any} */ event) => event.target.select(),
      }),
      found.length > 0 && m(".suggest[role=listbox]", { id: "suggest" }, found.map((item, i) => m("a[role=option]", {
        id: "suggest-" + i, "aria-selected": String(i === at),
        onmousedown: (/** @type {Event} */ event) => {
          event.preventDefault();
          visit(item.key);
        },
      }, [
        m("span.cut", show(item.key)), m("span.gap"),
        item.folder && m("span.dim", texts.keys.short(item.keys, item.atLeast)),
      ]))),
    ]),
  };
}

const SHORTCUTS = [
  ["/", "path"], ["j k", "list"], ["Enter", "open"], ["u", "up"], ["Space", "choose"], ["n", "create"],
  ["e", "edit"], ["Ctrl+S", "save"], ["h", "history"],
  ["w", "watch"], ["Del", "remove"], ["r", "again"], ["Esc", "close"], ["g k s h l a c q", "pages"],
  ["Ctrl+K", "palette"], ["?", "help"],
];

const help = () => ask(() => m(Dialog, { title: texts.frame.help, size: "small", onclose: dismiss }, [
  m("table", SHORTCUTS.map(([key, name]) => m(
    "tr", [m("td", key.split(" ").map((one) => [m("kbd", one), " "])), m("td.wrap", texts.shortcuts[name])],
  ))),
  m("label.row", [
    m("input[type=checkbox]", { checked: settings.on, onchange: () => { settings.on = !settings.on; } }),
    texts.shortcuts.on,
  ]),
]));

/** Looks at another revision, or at now. */
function askRevision() {
  let text = place.params.rev ?? "";
  const go_ = () => {
    const rev = digits(text);
    if (text.trim() && !rev) return complain(texts.badRevision(text));
    dismiss();
    if (place.page === "keys") location.hash = here({ rev, edit: "" });
    else go("keys", { rev });
  };
  ask(() => m(Dialog, {
    title: texts.frame.revision, size: "small", onclose: dismiss,
    foot: [
      m("button", { onclick: () => { text = ""; go_(); } }, texts.frame.toNow),
      m("button.main", { onclick: go_ }, texts.frame.see),
    ],
  }, m("label.field", [m("span", texts.frame.which(number(session.rev))), m("input", {
    inputmode: "numeric", value: text, oncreate: ({ dom }) => dom.focus(),
    oninput: (/** @type {any} */ event) => { text = event.target.value; },
    onkeydown: onEnter(go_),
  })])));
}

export function Top() {
  let unbind = () => {};
  return {
    oncreate: () => {
      const focus = () => /** @type {HTMLElement} */ (document.querySelector("#path")).focus();
      unbind = bind({ "/": focus, "Control+k": focus, "?": help });
    },
    onremove: () => unbind(),
    view: ({ attrs: { reached } }) => {
      return m("header.top", [
        m("b.product", { title: texts.frame.release(session.chorad) }, texts.frame.product),
        healthSummary(reached),
        m(Path),
        m(
          "button.plain.wide", { onclick: askRevision, title: texts.frame.revision },
          [
            m("span.dim", texts.frame.revision),
            place.params.rev ? m("b", place.params.rev) : texts.frame.now,
          ],
        ),
        m(".gap"),
        session.readOnly && m("span.tag.dim", texts.frame.readOnly),
        session.auth && menuButton([
          { label: texts.pages.access, href: href("access") },
          session.user ? {
            label: texts.frame.logout, run: logout,
          } : { label: texts.frame.login, run: logout },
        ], texts.frame.user, [icon("access"), m("span.wide", session.user)]),
        m(
          "button.plain.wide",
          { onclick: help, "aria-label": texts.frame.help, title: texts.frame.help + " (?)" }, "?",
        ),
        m(
          "button.plain", { onclick: nextTheme, "aria-label": texts.frame.theme, title: texts.frame.theme },
          icon("theme"),
        ),
      ]);
    },
  };
}
