// The message types that the user has given, and which keys' values they describe.
import m from "mithril";
import { fromArray, show } from "../core/bytes.js";
import { TYPES } from "../core/session.js";
import { readTypes } from "../model/types.js";
import { icon } from "./icon.js";
import { complain } from "./notice.js";
import { texts } from "../texts.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */

const MOST = 4 * 1024 * 1024; // bytes of a file

/** @param {Bytes} key */
const folderOf = (key) => key.slice(0, key.lastIndexOf("/") + 1);

/** `changes` counts them: what was read by the types is to be read anew. */
export const store = {
  changes: 0,
  types: readTypes(localStorage.getItem(TYPES) ?? "") ?? undefined,
  /** @type {Record<Bytes, string>} the type by the prefix of its keys */
  of: JSON.parse(localStorage.getItem(TYPES + ".of") ?? "{}"),

  /**
   * The type of the nearest folder that has one.
   * @param {Bytes} key
   */
  typeOf(key) {
    const prefix = Object.keys(this.of).filter((one) => key.startsWith(one)).sort((a, b) => b.length - a.length)[0];
    return this.of[prefix] ?? "";
  },
  /** @param {Bytes} key @param {string} type */
  choose(key, type) {
    this.changes++;
    this.of[folderOf(key)] = type;
    localStorage.setItem(TYPES + ".of", JSON.stringify(this.of));
  },
  /** @param {Blob} file */
  async take(file) {
    const bytes = file.size > MOST ? "" : fromArray(new Uint8Array(await file.arrayBuffer()));
    const types = readTypes(bytes);
    if (!types) return complain(texts.value.typesBad);
    this.changes++;
    this.types = types;
    try {
      localStorage.setItem(TYPES, bytes);
    } catch {
      complain(texts.value.typesLong);
    }
  },
  forget() {
    this.changes++;
    this.types = undefined;
    localStorage.removeItem(TYPES);
  },
};

/** Takes a file that is dropped on what it stands around. attrs: key_, known, partial (fields lack names), chosen (a type may be), oncopy */
export const Descriptors = {
  view: ({ attrs: { key_: key, known, partial, chosen, oncopy }, children }) => {
    const take = async (/** @type {FileList | undefined} */ files) => {
      if (files?.[0]) await store.take(files[0]);
      m.redraw();
    };
    const types = [...store.types?.messages.values() ?? []].filter((type) => !type.isMap);
    const names = types.map((type) => type.name).sort();
    const now = store.typeOf(key);
    return m("div", {
      ondragover: (/** @type {Event} */ event) => event.preventDefault(),
      ondrop: (/** @type {DragEvent} */ event) => {
        event.preventDefault();
        take(event.dataTransfer?.files);
      },
    }, [
      m(".bar.types", [
        chosen && names.length ? m("select", {
          "aria-label": texts.value.typeFor(show(folderOf(key))), title: texts.value.typeFor(show(folderOf(key))),
          onchange: (/** @type {any} */ event) => store.choose(key, event.target.value),
        }, ["", ...names].map((name) => (
          m("option", { value: name, selected: name === now }, name || texts.value.byWire)
        )))
          : m("span.dim.cut", known ? texts.value.typeKnown : chosen ? texts.value.byWire : partial && texts.value.typeUnknown),
        m(".gap"), m("button", { onclick: oncopy }, texts.value.copyYaml),
        m("label.button", { title: texts.value.typesAbout }, [texts.value.types + "…", m("input.unseen[type=file]", {
          "aria-label": texts.value.types, onchange: (/** @type {any} */ event) => take(event.target.files),
        })]),
        store.types && m("button.plain", {
          "aria-label": texts.value.typesForget, title: texts.value.typesForget, onclick: () => store.forget(),
        }, icon("close", 14)),
      ]),
      children,
    ]);
  },
};
