// The keys: folders, what is in the one that is open, and the key that is chosen.
import m from "mithril";
import { read, show } from "../core/bytes.js";
import { has, link } from "../core/api.js";
import { watch } from "../core/live.js";
import { amend, go, here, href, place } from "../core/router.js";
import { mayBegin, session } from "../core/session.js";
import { bind } from "../core/shortcuts.js";
import { Folder, MOST, lastPage } from "../model/folder.js";
import { MAX_CHAIN, above, nameIn, onlyFolder } from "../model/listing.js";
import { previewText } from "../model/preview.js";
import { number, size } from "../model/units.js";
import { icon } from "../parts/icon.js";
import { askFor } from "../parts/form.js";
import { timeLeft } from "../parts/lease.js";
import { List } from "../parts/list.js";
import { menuButton } from "../parts/menu.js";
import { noMatch } from "../parts/nomatch.js";
import { complain } from "../parts/notice.js";
import { Sidebar } from "../parts/sidebar.js";
import { Tree } from "../parts/tree.js";
import { after, askRemove, askRemoveFolder } from "./acts.js";
import { Edit } from "./edit.js";
import { Value } from "./value.js";
import { texts } from "../texts.js";

/** @typedef {import("../model/folder.js").Row} Row */

const COUNT_EVERY = 10000; // the folders beside, while keys change

/** What is done to many keys comes when it is asked for. */
const many = () => import("./many.js");
/** @param {() => Promise<void>} run */
const doing = (run) => () => { run().catch(complain); };

/** In characters of the list's font. Counting bytes leaves room for wide characters. @param {Row} row */
function nameLength({ key }) {
  const prefix = place.params.in ?? "";
  return Math.max(key.length - prefix.length, nameIn(key, prefix).length);
}

export function Keys() {
  /** @type {Folder} */
  let folder;
  let [of, changed, keyChanged] = ["", 0, 0];
  let stop = () => {};
  let unbind = () => {};
  let [redrawing, counting] = [0, 0];
  // Opened without parameters, the page skips folders that contain only one other folder.
  let skips = Object.keys(place.params).length ? 0 : MAX_CHAIN;
  let skippedTo = here({});

  const skipSingleFolder = () => {
    const only = skips > 0 && here({}) === skippedTo ? onlyFolder(folder) : undefined;
    skips = only === undefined ? 0 : skips - 1;
    if (only === undefined) return;
    amend({ in: only });
    skippedTo = here({});
    open();
  };

  const sepNow = () => (place.params.flat ? "" : place.params.sep || "/");
  const open = () => {
    const { in: at = "", starts = "", rev = "", after: from } = place.params;
    const now = JSON.stringify([at, starts, rev, sepNow(), from]);
    if (now === of) return;
    of = now;
    folder?.close();
    stop();
    folder = new Folder({ prefix: at + starts, sep: sepNow(), rev: Number(rev), after: from }, (read = 0) => {
      if (folder.loaded) skipSingleFolder();
      keyChanged = Math.max(keyChanged, read); // the key that is open may have been among them
      if (
        folder.cursor < 0 && place.params.key
      ) folder.cursor = folder.items.findIndex((row) => row.key === place.params.key);
      m.redraw();
    });
    const mine = folder;
    folder.more().then(() => {
      if (mine === folder && !rev && mine.loaded) stop = watch(
        [{ prefix: at }], mine.rev + 1, (event) => take(mine, event),
      );
    });
  };
  /** Draws a few times a second at most, however much is written. */
  const take = (/** @type {Folder} */ mine, /** @type {import("../core/live.js").Event} */ event) => {
    if (event.type === "alive") return;
    mine.take(event);
    if (
      event.key === place.params.key || event.keys?.some((one) => one.key === place.params.key)
    ) keyChanged = event.mod;
    counting ||= setTimeout(() => {
      counting = 0;
      changed++;
      m.redraw();
    }, COUNT_EVERY);
    redrawing ||= setTimeout(() => {
      redrawing = 0;
      m.redraw();
    }, 250);
  };
  const again = () => {
    of = "";
    changed++;
    m.redraw();
  };
  const enter = (/** @type {Row} */ row) => {
    location.hash = row.folder ? here(
      { in: row.key, key: "", starts: "", after: "", edit: "", create: "" },
    ) : here({ key: row.key, edit: "", create: "" });
  };
  const up = () => {
    const at = place.params.in ?? "";
    if (at) go(
      "keys",
      {
        ...place.params, in: above(at, place.params.sep || "/").at(-1) ?? "", key: "", starts: "", after: "",
      },
    );
  };
  const leave = () => { location.hash = here({ key: "", edit: "", create: "" }); };
  const choose = (/** @type {Row} */ row) => (
    folder.chosen.has(row.key) ? folder.chosen.delete(row.key) : folder.chosen.set(row.key, row)
  );

  let jumps = 0;
  /** Shows the rows behind that one. */
  const showFrom = (/** @type {string | undefined} */ from) => {
    jumps++;
    amend({ after: from });
    open();
    return folder;
  };
  const moveTo = (/** @type {Folder} */ mine, /** @type {number} */ i) => {
    mine.cursor = i;
    m.redraw();
  };
  // A long folder isn't read through for its end.
  const toEnd = async () => {
    const isLong = folder.next !== undefined && (!folder.keys || folder.keys > MOST);
    const jump = ++jumps;
    const from = isLong ? await lastPage(folder.wanted) : place.params.after;
    if (jump !== jumps) return; // another key was quicker
    const mine = showFrom(from);
    await mine.rest();
    moveTo(mine, mine.items.length - 1);
  };
  const toEarlier = async () => {
    const key = folder.items[0]?.key;
    if (key === undefined) return;
    const jump = ++jumps;
    const from = await lastPage(folder.wanted, key);
    if (jump !== jumps) return;
    const mine = showFrom(from);
    await mine.rest(key);
    moveTo(mine, mine.place(key) - 1);
  };

  const listKeys = (/** @type {KeyboardEvent} */ event) => {
    const row = folder.items[folder.cursor];
    if (event.key === "ArrowLeft" || event.key === "Backspace") up();
    else if (event.key === "ArrowRight" && row?.folder) enter(row);
    else if (event.key === " " && row && !row.folder) choose(row);
    else if (event.key === "End") toEnd();
    else if (event.key === "Home" && place.params.after) moveTo(showFrom(""), 0);
    else if (["ArrowUp", "k", "PageUp"].includes(event.key) && folder.cursor <= 0 && place.params.after) toEarlier();
    else return false;
    event.preventDefault();
    return true;
  };

  const rowOf = (/** @type {number} */ i, /** @type {string} */ top) => {
    const row = folder.items[i];
    const isOpen = row.key === place.params.key;
    const preview = previewText(row.preview);
    return m("a.item[role=option][tabindex=-1]", {
      key: (row.folder ? "/" : "=") + row.key, id: "row-" + i, style: { top },
      "aria-selected": String(isOpen),
      class: (i === folder.cursor ? "cursor" : "") + (row.folder ? " folder" : "") + (row.gone ? " gone" : "") + (row.fresh ? " fresh" : ""),
      href: row.folder ? here(
        { in: row.key, key: "", starts: "", after: "", create: "" },
      ) : here({ key: row.key, edit: "", create: "" }),
      onclick: () => { folder.cursor = i; },
    }, [
      row.folder ? m("span") : m("input[type=checkbox][tabindex=-1]", {
        checked: folder.chosen.has(row.key), "aria-label": show(row.key),
        onclick: (/** @type {Event} */ event) => {
          event.stopPropagation();
          choose(row);
        },
      }),
      m(
        "span.name.cut", { title: show(row.key) },
        [row.folder && icon("folder", 14), m("span.cut", nameIn(row.key, place.params.in ?? ""))],
      ),
      m("span.preview.cut.spare", { title: preview }, preview),
      m("span.right.dim", row.folder ? texts.keys.keysIn(row.keys, row.atLeast, true) : size(row.size)),
      m("span.right.dim", row.mod ? number(row.mod) : ""),
      m("span.right.dim.spare", row.version ? number(row.version) : ""),
      m("span.right.spare.cut", !row.gone && timeLeft(row.lease)),
    ]);
  };

  const listing = (/** @type {boolean} */ isWide) => m("section.listing", {
    "aria-label": texts.keys.list,
    style: `--name-length: ${Math.max(0, ...folder.items.map(nameLength))}`,
  }, [
    m(Head, {
      folder,
      create: !place.params.rev && (
        mayBegin(place.params.in ?? "") || (!session.readOnly && !link.local && !place.params.in)
      ),
    }),
    m(".heads", { class: isWide ? "wide" : "" }, [
      m("span"), m("span", texts.keys.name), m("span.spare", texts.keys.preview),
      m("span.right", texts.keys.size), m("span.right", texts.keys.mod),
      m("span.right.spare", texts.keys.version), m("span.right.spare", texts.keys.lease),
    ]),
    folder.failure ? m(
      ".empty.gap", [m("p.bad", texts.explain(folder.failure)), m("button", { onclick: again }, texts.retry)],
    )
      : folder.loaded && !folder.items.length ? noMatch(shown())
        : m(List, {
          class: (isWide ? "wide" : "") + (folder.chosen.size ? " choosing" : ""), label: texts.keys.list,
          count: folder.items.length, cursor: folder.cursor,
          row: rowOf, onmove: (/** @type {number} */ i) => { folder.cursor = i; },
          onopen: (/** @type {number} */ i) => enter(folder.items[i]),
          onkey: listKeys, onend: () => folder.more(),
        }),
    m(Foot, { folder }),
  ]);

  return {
    oninit: open,
    oncreate: () => {
      after.change = again;
      unbind = bind({
        u: up, r: again, n: () => { location.hash = here({ create: place.params.in || "/", key: "" }); },
        ...Object.fromEntries([
          "j", "k", "ArrowDown", "ArrowUp",
        ].map((name) => [name, (/** @type {KeyboardEvent} */ event) => {
          const list = /** @type {HTMLElement | null} */ (document.querySelector(".list"));
          list?.focus();
          list?.dispatchEvent(
            new KeyboardEvent("keydown", { key: event.key, bubbles: false, cancelable: true }),
          );
        }])),
      });
    },
    onremove: () => {
      folder.close();
      stop();
      unbind();
      clearTimeout(counting);
    },
    view: () => {
      open();
      const { key, create, rev } = place.params;
      const isOpen = key !== undefined || create !== undefined;
      return m(".keys", { class: isOpen ? "open" : "" }, [
        m(Sidebar, m(Tree, { sep: place.params.sep || "/", rev: Number(rev ?? 0), at: place.params.in ?? "", changed })),
        listing(!isOpen),
        create !== undefined ? m("section.value", { "aria-label": texts.edit.create }, [
          m(".bar", [
            m("button.plain", { onclick: leave, "aria-label": texts.close }, icon("close")),
            m("h1", texts.edit.create),
          ]),
          m(Edit, {
            base: null, folder: create,
            ondone: (/** @type {string | null} */ made) => {
              location.replace(here({ create: "", key: made ?? "" }));
              if (made) again();
            },
          }),
        ]) : key !== undefined && [m(Value, {
          key: key + "@" + (rev ?? ""), key_: key, rev: Number(rev ?? 0), changed: keyChanged, onleave: leave,
        })],
      ]);
    },
  };
}

const Crumbs = {
  view: ({ attrs: { at } }) => {
    const folders = ["", ...above(at, place.params.sep || "/"), ...(at ? [at] : [])];
    return m("nav.crumbs", { "aria-label": texts.keys.crumbs }, folders.map((key, i) =>
      m(
        "a", { key, title: show(key) || texts.keys.root, href: here({ in: key, key: "", starts: "", after: "" }) },
        key ? nameIn(key, folders[i - 1]) : m("span", { "aria-label": texts.keys.root }, icon("folder", 14)),
      )));
  },
};

const askSeparator = () => askFor({
  title: texts.keys.separator, go: texts.apply,
  fields: [{ name: "sep", label: texts.keys.separatorAbout, value: show(place.params.sep || "/") }],
  ready: ({ sep }) => sep !== "",
  run: async ({ sep }) => { location.hash = here({ sep: sep === "/" ? "" : read(sep), in: "", key: "", starts: "", after: "" }); },
});

/** What all keys of the list begin with. */
const shown = () => (place.params.in ?? "") + (place.params.starts ?? "");

const Head = {
  view: ({ attrs: { create } }) => [
    m(".bar", [
      m(Crumbs, { at: place.params.in ?? "" }), m(".gap"),
      menuButton([
        {
          label: place.params.flat ? texts.keys.folders : texts.keys.flat,
          href: here({ flat: place.params.flat ? "" : 1, after: "" }),
        },
        { label: texts.keys.separator + "…", run: askSeparator },
        null,
        { label: texts.many.folder + "…", off: !create, run: doing(async () => (await many()).moveFolder(shown())) },
        { label: texts.keys.deleteFolder + "…", off: !create, run: () => askRemoveFolder(shown()) },
      ], texts.keys.actions),
    ]),
    m(".bar.tools", [
      create && m(
        "button.create",
        { "aria-label": texts.keys.create, onclick: () => { location.hash = here({ create: place.params.in || "/", key: "" }); }, title: `${texts.keys.create} (n)` },
        [icon("plus", 12), m("span", texts.keys.create)],
      ),
      m("a.button", { href: href("table", { in: place.params.in, sep: place.params.sep, rev: place.params.rev }) }, texts.table.show),
      !session.readOnly && m("button", {
        disabled: link.local, onclick: doing(async () => (await import("./import.js")).askImport()),
      }, texts.transfer.import + "…"),
      m("button", {
        title: texts.transfer.exportFolder,
        onclick: doing(async () => (await many()).exportFolder(shown(), Number(place.params.rev ?? 0))),
      }, texts.transfer.export),
      m(".gap"),
      m("input.filter", {
        type: "search", placeholder: texts.keys.filter, "aria-label": texts.keys.filter,
        value: show(place.params.starts ?? ""), spellcheck: false, size: 20,
        oninput: (/** @type {any} */ event) => amend({ starts: read(event.target.value), after: "" }),
      }),
    ]),
  ],
};

const Foot = {
  view: ({ attrs: { folder } }) => {
    if (folder.chosen.size) {
      // As they are now: what others write later is to be seen as a change.
      const rows = () => [...folder.chosen.values()].map((row) => ({ ...row }))
        .sort((a, b) => (a.key < b.key ? -1 : 1));
      const fixed = session.readOnly || link.local || !!place.params.rev;
      return m(".foot.chosen", [
        texts.keys.chosen(folder.chosen.size), m("button.plain", { onclick: () => folder.chooseAll() }, texts.keys.all),
        m(".gap"),
        m("button", { onclick: () => folder.chosen.clear() }, texts.keys.clear),
        m(
          "button", { onclick: () => askRemove(rows()), disabled: fixed },
          texts.keys.delete + "…",
        ),
        menuButton([
          { label: texts.transfer.exportSelected, run: doing(async () => (await many()).exportMany(rows(), shown(), Number(place.params.rev ?? 0))) },
          null,
          { label: texts.many.move + "…", off: fixed, run: doing(async () => (await many()).moveMany(rows(), false)) },
          { label: texts.copy + "…", off: fixed, run: doing(async () => (await many()).moveMany(rows(), true)) },
          { label: texts.keys.lease + "…", off: fixed, run: doing(async () => (await many()).leaseMany(rows())) },
        ], texts.keys.selectionActions),
      ]);
    }
    if (!folder.loaded) return m(".foot", folder.failure ? "" : texts.loading);
    const all = folder.next === undefined;
    return m(".foot", [
      m("span", texts.keys.shown(folder.items.length, all)),
      folder.keys > 0 && m("span", texts.keys.keysIn(folder.keys, folder.atLeast)),
      folder.full && !all && [
        m("span", texts.keys.full), m("a", { href: here({ after: folder.next }) }, texts.keys.fromHere),
      ],
      !has("tree") && m("span.cut", { title: texts.keys.partial }, texts.keys.partial),
    ]);
  },
};
