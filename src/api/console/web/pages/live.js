// Changes as they come, newest first.
import m from "mithril";
import { has } from "../core/api.js";
import { show } from "../core/bytes.js";
import { watch } from "../core/live.js";
import { href } from "../core/router.js";
import { Authors } from "../model/authors.js";
import { previewText } from "../model/preview.js";
import { number, size } from "../model/units.js";
import { authorCells, authorNotes, deletion, timeCell } from "../parts/author.js";
import { icon } from "../parts/icon.js";
import { forbidden } from "../parts/nomatch.js";
import { moveFocus } from "../parts/roving.js";
import { texts } from "../texts.js";
import { changeTexts } from "../texts_changes.js";

/** @typedef {{n: number, at: number, kind: "put" | "delete" | "sum" | "compacted", key: string, mod: number, size?: number, version?: number, text?: string, value?: string}} Line */

const MOST = 1000;
const LOOKUP_MS = 5000; // between searches of the audit logs
const t = changeTexts;

/** attrs: prefix, only (one key alone), hidesHeartbeats */
export function Live({ attrs: { prefix, only, hidesHeartbeats } }) {
  /** @type {Line[]} */
  let lines = [];
  /** @type {Line[]} what came while paused */
  let held = [];
  let [paused, filter, n, timer, count] = [false, "", 0, 0, 0];
  const take = (/** @type {import("../core/live.js").Event} */ event) => {
    if (event.type === "alive" || /** @type {string} */ (event.type) === "open") return;
    const at = Date.now();
    const { type: kind, key, mod } = event;
    count += (event.puts ?? 0) + (event.deletes ?? 0) || 1;
    const some = kind === "sum" ? [
      { n: ++n, at, kind, key, mod, text: t.summed(event.puts ?? 0, event.deletes ?? 0) },
    ]
      : [{ n: ++n, at, kind, key, mod, size: event.size, version: event.version, value: previewText(event.preview) }];
    held = [...some, ...held].slice(0, MOST);
    timer ||= setTimeout(() => {
      timer = 0;
      if (paused) return m.redraw();
      [lines, held] = [[...held, ...lines].slice(0, MOST), []];
      m.redraw();
    }, 250);
  };
  const end = watch([only ? { key: only } : { prefix, hidesHeartbeats }], 0, take);
  const authors = new Authors({ key: only, prefix }, m.redraw);
  const isChange = (/** @type {Line} */ line) => line.kind === "put" || line.kind === "delete";
  // Another member may not have recorded a change of the last second yet.
  const lookups = setInterval(() => {
    authors.find(lines.filter((line) => isChange(line) && line.at < Date.now() - 1000).map((line) => line.mod));
    authors.prune();
  }, LOOKUP_MS);
  const pause = () => {
    paused = !paused;
    if (!paused) [lines, held] = [[...held, ...lines].slice(0, MOST), []];
  };
  return {
    onremove: () => {
      end();
      authors.close();
      clearInterval(lookups);
      clearTimeout(timer);
    },
    view: () => {
      const shown = filter ? lines.filter((line) => show(line.key).includes(filter)) : lines;
      return m(".column.gap", [
        m(".bar", [
          m(
            "button", { onclick: pause, "aria-pressed": String(paused) },
            [icon(paused ? "play" : "pause", 12), paused ? t.goOn(held.length) : t.pause],
          ),
          m(
            "input",
            { type: "search", placeholder: t.filter, "aria-label": t.filter, value: filter, oninput: (/** @type {any} */ event) => { filter = event.target.value; } },
          ),
          m("button.plain", { onclick: () => { lines = []; } }, t.clear), m(".gap"),
          hidesHeartbeats && has("live") && m("span.dim.cut", { title: t.heartbeatsAbout }, t.heartbeatsHidden),
          m("span.dim.whole[role=status]", t.seen(count)),
        ]),
        m(".gap.scroll.lines[tabindex=0][role=group]", {
          "aria-label": t.live, onkeydown: (/** @type {KeyboardEvent} */ event) => { moveFocus(event); },
        }, shown.length ? shown.map((line) => m("a.event[tabindex=-1]", {
          key: line.n,
          href: line.kind === "put" ? href(
            "keys", { in: line.key.slice(0, line.key.lastIndexOf("/") + 1), key: line.key },
          ) : line.kind === "delete" ? href("history", { key: line.key }) : undefined,
        }, [
          m("span.right", number(line.mod)),
          timeCell(authors, { mod: line.mod, time: line.at }),
          isChange(line) ? authorCells(authors, line) : [m("span"), m("span")],
          m("b", { class: { put: "ok", delete: "bad" }[line.kind] ?? "warn" }, line.kind === "delete" ? deletion(authors, line) : t.events[line.kind]),
          m("span.cut.start.mono", { title: show(line.key) }, m("bdi[dir=ltr]", line.text ?? show(line.key))),
          m("span.preview.cut.mono", { title: line.value }, line.value),
          m("span.size.right.dim", line.kind === "put" ? size(line.size) : ""),
        ])) : m(
          ".empty.dim", { key: "none" },
          m("p", forbidden(only ?? prefix) ?? [t.waiting, " ", (only ?? prefix) ? m("code", show(only ?? prefix)) : texts.keys.root]),
        )),
        authorNotes(authors),
      ]);
    },
  };
}
