// The value in the editor: its text as displayed, and the bytes that a save would store.
import { format } from "./json.js";
import { mergeFields } from "./jsondiff.js";
import { keepLayout } from "./jsonlayout.js";
import { parseTree } from "./jsontree.js";
import { merge, merged } from "./merge.js";
import { fromEdit, toEdit } from "./value.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/** @typedef {import("./value.js").Form} Form */
/**
 * In the formatted view, `layout` is the JSON text whose whitespace a save keeps. Without it,
 * `text` is saved as typed.
 * @typedef {{text: string, form: Form, layout?: string}} Edited
 */

/** Displays a value, with JSON indented. @param {Bytes} value @param {Form} form @returns {Edited} */
export function display(value, form) {
  const stored = toEdit(value, form);
  const text = form === "text" && parseTree(stored) ? format(stored) : stored;
  return text === stored || text + "\n" === stored ? { text: stored, form, layout: undefined } : { text, form, layout: stored };
}

/** The text as it would be stored. @param {Edited} edited */
export const storedText = ({ text, layout }) => (layout === undefined ? text : keepLayout(layout, text));

/** The bytes to save, or null for invalid hex or base64. @param {Edited} edited */
export function bytesOf(edited) {
  try {
    return fromEdit(storedText(edited), edited.form);
  } catch {
    return null;
  }
}

/**
 * Merges an edit with another client's write: by field for JSON, otherwise by line. The merged
 * JSON keeps the other client's whitespace, because that is now the stored text.
 * @param {Bytes[]} values base, mine and theirs
 * @param {Form} form
 * @returns {{hunks: import("./merge.js").Hunk[], result: (choices: ("mine" | "theirs" | "both")[]) => Edited}}
 */
export function mergeValues(values, form) {
  // Bytes that are not UTF-8 have no text form, and would be merged as an empty value.
  if (form === "text" && values.some((value) => value && !toEdit(value, form))) return mergeValues(values, "hex");
  const [base, mine, theirs] = values.map((value) => toEdit(value, form));
  const fields = form === "text" && mergeFields([base, mine, theirs]);
  if (fields) {
    return { hunks: fields.hunks, result: (choices) => display(fromEdit(keepLayout(theirs, fields.join(choices)), form), form) };
  }
  const hunks = merge(base, mine, theirs);
  return { hunks, result: (choices) => ({ text: merged(hunks, choices), form, layout: undefined }) };
}
