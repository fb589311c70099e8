// Message types: from a file that protoc --descriptor_set_out has written, or a few words.
import { toText } from "../core/bytes.js";
import { LONG, fieldsOf, varint } from "./protobuf.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/**
 * @typedef {{name: string, kind: number, type: string, repeated: boolean}} Known kind: FieldDescriptorProto.Type
 * @typedef {{name: string, isMap: boolean, fields: Map<number, Known>}} Type
 * @typedef {{messages: Map<string, Type>, enums: Map<string, Map<string, string>>}} Types
 */

export const KIND = {
  double: 1, float: 2, int64: 3, uint64: 4, int32: 5, fixed64: 6, fixed32: 7, bool: 8, string: 9, message: 11,
  bytes: 12, uint32: 13, enum: 14, sfixed32: 15, sfixed64: 16, sint32: 17, sint64: 18,
};

/**
 * A message's fields by their number, the last of each, and all of one that is repeated.
 * @param {Bytes} bytes
 */
function take(bytes) {
  /** @type {Map<number, Bytes[]>} */
  const found = new Map();
  for (const { no, bytes: one } of fieldsOf(bytes)) {
    const before = found.get(no);
    if (before) before.push(one);
    else found.set(no, [one]);
  }
  const last = (/** @type {number} */ no) => found.get(no)?.at(-1) ?? "";
  return {
    all: (/** @type {number} */ no) => found.get(no) ?? [],
    text: (/** @type {number} */ no) => toText(last(no)) ?? "",
    number: (/** @type {number} */ no) => Number(varint(last(no))),
    inside: (/** @type {number} */ no) => take(last(no)),
  };
}

/**
 * The types of a FileDescriptorSet; null where there are none in it.
 * @param {Bytes} bytes
 * @returns {Types | null}
 */
export function readTypes(bytes) {
  /** @type {Types} */
  const types = { messages: new Map(), enums: new Map() };
  const addEnum = (/** @type {string} */ within, /** @type {Bytes} */ one) => {
    const told = take(one);
    const values = told.all(2).map(take);
    types.enums.set(within + told.text(1), new Map(values.map((value) => [String(value.number(2)), value.text(1)])));
  };
  const add = (/** @type {string} */ within, /** @type {Bytes} */ one) => {
    const told = take(one);
    const name = within + told.text(1);
    const fields = told.all(2).map(take);
    types.messages.set(name, {
      name, isMap: told.inside(7).number(7) === 1, fields: new Map(fields.map((field) => [field.number(3), {
        name: field.text(1), kind: field.number(5), type: field.text(6).slice(1), repeated: field.number(4) === 3,
      }])),
    });
    for (const inner of told.all(3)) add(name + ".", inner);
    for (const inner of told.all(4)) addEnum(name + ".", inner);
  };
  for (const field of fieldsOf(bytes)) {
    if (field.no !== 1 || field.wire !== LONG) return null;
    const file = take(field.bytes);
    const within = file.text(2) && file.text(2) + ".";
    for (const one of file.all(4)) add(within, one);
    for (const one of file.all(5)) addEnum(within, one);
  }
  return types.messages.size ? types : null;
}

/**
 * Types in few words: "1 name, 7 generation int64, 13 owners [Owner]". What has no kind is
 * a string.
 * @param {Record<string, string>} words
 * @returns {Types["messages"]}
 */
export const typesOf = (words) => new Map(Object.entries(words).map(([name, text]) => [name, {
  name, isMap: name.startsWith("map"),
  fields: new Map(text.split(", ").map((one) => {
    const [no, field, of = "string"] = one.split(" ");
    const type = of.replace(/[[\]]/g, "");
    return [Number(no), { name: field, kind: KIND[type] ?? KIND.message, type, repeated: of !== type }];
  })),
}]));
