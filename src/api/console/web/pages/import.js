// Keys out of a file: first what it would do, then that.
import m from "mithril";
import { read, show } from "../core/bytes.js";
import { Import } from "../model/import.js";
import { number } from "../model/units.js";
import { Dialog, ask, dismiss } from "../parts/dialog.js";
import { tell } from "../parts/notice.js";
import { prefixFields } from "../parts/prefixes.js";
import { Progress } from "../parts/progress.js";
import { Typed } from "../parts/typed.js";
import { after } from "./acts.js";
import { texts } from "../texts.js";

const t = texts.transfer;
const SUMS = /** @type {const} */ (["changed", "fresh", "kept", "same", "refused"]);

/** The first keys of each state: old and new name, and the start of the value. @param {Import} found */
const Names = ({ sum, samples }) => m(".diff.names.import", SUMS.map((state) => {
  const some = samples.filter((one) => one.state === state);
  return [
    some.map(({ source, key, value }) => m("div", [
      m("span.dim", t.states[state]), m("span", source === key ? show(key) : `${show(source)} → ${show(key)}`),
      m("span.dim.cut", value),
    ])),
    sum[state] > some.length && m(".skipped", t.notListed(sum[state] - some.length)),
  ];
}));

export function askImport() {
  /** @type {File | undefined} */
  let file;
  /** @type {FileList | undefined} */
  let selected;
  let fault = "";
  const names = { from: "", to: "", strip: false };
  /** @type {import("../model/import/records.js").Encoding} */
  let encoding = "auto";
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
    const options = { from: read(names.from), to: read(names.to), strip: names.strip, encoding };
    const now = new Import(file, options, signal, m.redraw);
    looking = now;
    await now.look();
    found = now;
    typed = new Typed(now.sum.changed);
    how.overwrite = false;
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
    dialog.close();
    tell(t.imported(found.written));
  });

  const Choice = () => [
    m("input[type=file]", {
      "aria-label": t.file, accept: ".ndjson,.json,.jsonl,.csv,.tsv,.yaml,.yml,.txt",
      // The field is created again after a preview, and has to show the selected file.
      oncreate: ({ dom }) => { if (selected) dom.files = selected; },
      onchange: (/** @type {any} */ event) => {
        selected = event.target.files;
        [file, fault] = [selected?.[0], ""];
      },
    }),
    m("span.dim", t.file),
    prefixFields(names, { placeholder: names.strip ? "" : t.sameNames }),
    m("label.field", [m("span", t.encoding), m("select", {
      onchange: (/** @type {any} */ event) => { encoding = event.target.value; },
    }, Object.entries(t.encodings).map(([value, text]) => m("option", { value, selected: value === encoding }, text)))]),
    m("p.dim", t.lookAbout),
  ];
  const Report = (/** @type {Import} */ found, { sum, warnings, source } = found) => [
    warnings.map((text) => m("p.warn[role=alert]", text)),
    sum.keys === 0 ? m("p", source.total ? t.none(source.total) : t.noKeys) : m("ul", SUMS.filter((kind) => sum[kind]).map((kind) => m(
      "li", [m("b", number(sum[kind])), " ", t.sums[kind]],
    ))),
    sum.keys > 0 && Names(found),
    sum.changed > 0 && m("label.row", [m("input[type=checkbox]", {
      checked: how.overwrite, onchange: (/** @type {any} */ event) => { how.overwrite = event.target.checked; },
    }), t.overwrite]),
    how.overwrite && sum.storedLeases > 0 && m("p.warn[role=alert]", t.storedLeases(sum.storedLeases)),
    how.overwrite && typed.field(write),
    sum.leased > 0 && m("label.field", [m("span", t.leased(sum.leased)), m("select", {
      onchange: (/** @type {any} */ event) => { how.leases = event.target.value; },
    }, Object.entries(t.leases).map(([value, text]) => m("option", { value, selected: value === how.leases }, text)))]),
    m("p.dim", t.again),
  ];

  const dialog = ask(() => {
    const wrote = found !== undefined && (found.written > 0 || found.changed.length > 0);
    return m(Dialog, {
      title: t.import + (file ? " " + file.name : ""), size: found ? "wide" : undefined, onclose: close, foot: [
        found && !wrote && !running && m("button", { onclick: () => { found = undefined; } }, texts.back),
        m("button", { onclick: close }, running ? t.stop : texts.cancel),
        wrote && !running ? m("button.main", { onclick: look }, t.lookAgain)
          : m("button.main", { disabled: !can(), onclick: found ? write : look }, found ? t.import : t.look),
      ],
    }, [
      running ? m(Progress, found ? {
        done: found.written, of: wanted(), text: texts.many.progress(found.written, wanted()),
      } : { done: looking?.source.progress ?? 0, of: 1, text: texts.count(looking?.sum.keys ?? 0, "key") })
        : !found ? Choice() : !wrote && Report(found),
      wrote && !running && m("p", t.imported(found?.written ?? 0)),
      wrote && (found?.changed.length ?? 0) > 0 && m("p.warn[role=alert]", texts.many.changed(found?.changed.length ?? 0)),
      fault && m("p.fault[role=alert]", fault),
    ]);
  });
}
