// Keys out of a file: first what it would do, then that.
import m from "mithril";
import { read } from "../core/bytes.js";
import { Import } from "../model/import.js";
import { number } from "../model/units.js";
import { Dialog, ask, dismiss } from "../parts/dialog.js";
import { tell } from "../parts/notice.js";
import { Progress } from "../parts/progress.js";
import { Typed } from "../parts/typed.js";
import { after } from "./acts.js";
import { texts } from "../texts.js";

const t = texts.transfer;
const SUMS = /** @type {const} */ (["fresh", "changed", "same", "refused"]);

export function askImport() {
  /** @type {File | undefined} */
  let file;
  let [from, to, fault] = ["", "", ""];
  /** @type {Import | undefined} */
  let found;
  /** @type {AbortController | null} */
  let running = null;
  let typed = new Typed(0);
  const how = { overwrite: false, leases: /** @type {"none" | "skip" | "keep"} */ ("none") };

  const close = () => {
    running?.abort();
    dismiss();
  };
  /** @param {(signal: AbortSignal) => Promise<void>} work */
  const work = async (work) => {
    const control = running = new AbortController();
    fault = "";
    m.redraw();
    try {
      await work(control.signal);
    } catch (error) {
      if (!control.signal.aborted) fault = texts.explain(error);
    }
    running = null;
    m.redraw();
  };
  const look = () => !running && work(async (signal) => {
    if (!file) return;
    found = undefined;
    const now = new Import(file, { from: read(from), to: read(to) }, signal, m.redraw);
    looking = now;
    await now.look();
    found = now;
    typed = new Typed(now.sum.changed);
  });
  /** @type {Import | undefined} */
  let looking;
  const wanted = () => (found ? found.sum.fresh + (how.overwrite ? found.sum.changed : 0) : 0);
  const can = () => !running && (found ? wanted() > 0 && (!how.overwrite || typed.right) : file !== undefined);
  // Enter in the field for the number comes here, too, right or not.
  const write = () => can() && work(async (signal) => {
    if (!found) return;
    found.signal = signal;
    await found.run(how);
    after.change();
    if (found.changed.length) return;
    dismiss();
    tell(t.imported(found.written));
  });

  const Choice = () => [
    m("input[type=file]", {
      "aria-label": t.file, accept: ".ndjson,.json,.jsonl",
      onchange: (/** @type {any} */ event) => { [file] = event.target.files; },
    }),
    m("span.dim", t.file),
    m("label.field", [m("span", t.from), m("input.mono", {
      value: from, spellcheck: false, oninput: (/** @type {any} */ event) => { from = event.target.value; },
    })]),
    m("label.field", [m("span", t.to), m("input.mono", {
      value: to, spellcheck: false, oninput: (/** @type {any} */ event) => { to = event.target.value; },
    })]),
    m("p.dim", t.lookAbout),
  ];
  const Report = (/** @type {Import} */ { sum, whole }) => [
    !whole && m("p.warn[role=alert]", t.broken),
    sum.keys === 0 ? m("p", t.none) : m("ul", SUMS.filter((kind) => sum[kind]).map((kind) => m(
      "li", [m("b", number(sum[kind])), " ", t.sums[kind]],
    ))),
    sum.changed > 0 && m("label.row", [m("input[type=checkbox]", {
      checked: how.overwrite, onchange: (/** @type {any} */ event) => { how.overwrite = event.target.checked; },
    }), t.overwrite]),
    how.overwrite && typed.field(write),
    sum.leased > 0 && m("label.field", [m("span", t.leased(sum.leased)), m("select", {
      onchange: (/** @type {any} */ event) => { how.leases = event.target.value; },
    }, Object.entries(t.leases).map(([value, text]) => m("option", { value, selected: value === how.leases }, text)))]),
    m("p.dim", t.again),
  ];

  ask(() => {
    const wrote = found !== undefined && (found.written > 0 || found.changed.length > 0);
    return m(Dialog, {
      title: t.import + (file ? " " + file.name : ""), onclose: close, foot: [
        m("button", { onclick: close }, running ? t.stop : texts.cancel),
        wrote && !running ? m("button.main", { onclick: look }, t.lookAgain)
          : m("button.main", { disabled: !can(), onclick: found ? write : look }, found ? t.import : t.look),
      ],
    }, [
      running ? m(Progress, found ? {
        done: found.written, of: wanted(), text: texts.many.progress(found.written, wanted()),
      } : { done: looking?.progress ?? 0, of: 1, text: texts.count(looking?.sum.keys ?? 0, "key") })
        : !found ? Choice() : !wrote && Report(found),
      wrote && !running && m("p", t.imported(found?.written ?? 0)),
      wrote && (found?.changed.length ?? 0) > 0 && m("p.warn[role=alert]", texts.many.changed(found?.changed.length ?? 0)),
      fault && m("p.fault[role=alert]", fault),
    ]);
  });
}
