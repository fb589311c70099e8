// Values as YAML, XML and protobuf.
import m from "mithril";
import { toText } from "../core/bytes.js";
import { pathText } from "../model/json.js";
import { namedPart, readObject } from "../model/kubernetes.js";
import { read } from "../model/message.js";
import { editForm, formOf, toEdit } from "../model/value.js";
import { toYaml, yamlLines } from "../model/yaml.js";
import { xmlLines, xpath } from "../model/xml.js";
import { Lines } from "./code.js";
import { copy } from "./command.js";
import { Descriptors, store } from "./descriptors.js";
import { texts } from "../texts.js";

const asYaml = (/** @type {string} */ text) => m(Lines, { text, read: yamlLines, path: pathText });

/** attrs.value, as in each of these */
export const yaml = { view: ({ attrs }) => asYaml(toText(attrs.value) ?? "") };

export const xml = { view: ({ attrs }) => m(Lines, { text: toText(attrs.value) ?? "", read: xmlLines, path: xpath }) };

/** @typedef {(value: string, key: string) => {tree: import("../model/yaml.js").Tree, known: boolean}} Reader */
/**
 * A message as YAML, below what is known of its type.
 * @param {Reader} take
 * @param {boolean} chosen whether the user says which type it is
 */
const Message = (take, chosen) => () => {
  let [value, changes, all, named, known, byNumber] = ["", -1, "", "", false, false];
  return {
    view: ({ attrs }) => {
      if (attrs.value !== value || store.changes !== changes) {
        [value, changes] = [attrs.value, store.changes];
        const found = take(value, attrs.key_);
        [all, known] = [toYaml(found.tree), found.known];
        named = chosen || known ? all : toYaml(namedPart(found.tree));
      }
      const text = byNumber ? all : named;
      return m(Descriptors, { key_: attrs.key_, chosen, known, partial: named !== all, oncopy: () => copy(text) }, [
        named !== all && m("details.unnamed", [
          m("summary", texts.value.typesRest), m("p", texts.value.typesHow), m("pre", texts.value.typesCommands),
          m("label.row", [m("input[type=checkbox]", { checked: byNumber, onchange: () => { byNumber = !byNumber; } }), texts.value.byNumber]),
        ]),
        asYaml(text),
      ]);
    },
  };
};

const none = { messages: new Map(), enums: new Map() };
/**
 * How a message is read, by its form; `known`: with its own descriptor.
 * @type {Record<string, Reader>}
 */
const readers = {
  protobuf: (value, key) => {
    const types = store.types ?? none;
    const type = types.messages.get(store.typeOf(key));
    return { tree: read(value, type, types), known: !!type };
  },
  k8s: (value) => readObject(value, store.types),
};

export const protobuf = Message(readers.protobuf, true);
export const k8s = Message(readers.k8s, false);

/** @param {string[]} values @param {string} key */
function written(values, key) {
  const trees = values.map((value) => value && readers[formOf(value)]?.(value, key).tree);
  const yamls = trees.map((tree) => (tree ? toYaml(tree) : ""));
  // What YAML leaves out may be all that differs.
  if (trees.every((tree) => tree !== undefined) && new Set(yamls).size === new Set(values).size) return yamls;
  const form = values.every((value) => editForm(value) === "text") ? "text" : "hex";
  return values.map((value) => toEdit(value, form));
}

/** @type {{of: unknown[], is: string[]}} */
let last = { of: [], is: [] };

/**
 * Versions of a key as texts that can be compared by lines: messages as YAML, what else
 * isn't text as hex.
 * @param {string[]} values "" where there is none
 * @param {string} key
 */
export function comparable(values, key) {
  const of = [...values, key, store.changes];
  if (of.some((one, i) => one !== last.of[i])) last = { of, is: written(values, key) };
  return last.is;
}
