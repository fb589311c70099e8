// Summarizes the first bytes of a value for a list.
import { glimpse } from "../core/bytes.js";
import { serverNow } from "../core/consoles.js";
import { fieldsOf, varint } from "./protobuf.js";
import { ago } from "./units.js";
import { texts } from "../texts.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */

/** The start of a value that a kube-apiserver has written as protobuf. */
export const MAGIC = "k8s\0";

// Field numbers of runtime.Unknown, TypeMeta, an object, ObjectMeta, Time and a map entry.
const [TYPE, OBJECT, KIND, METADATA] = [1, 2, 2, 1];
const [NAME, NAMESPACE, CREATED, LABELS, SECONDS, KEY, VALUE] = [1, 3, 8, 11, 1, 1, 2];

/** @param {Bytes} bytes @param {number} no @param {boolean} [cut] */
const field = (bytes, no, cut) => [...fieldsOf(bytes, cut)].find((one) => one.no === no)?.bytes ?? "";

/**
 * What identifies a Kubernetes object, without descriptors; null for any other value.
 * @param {Bytes} preview
 * @returns {Map<string, string> | null} only the fields that the object has
 */
export function objectSummary(preview) {
  if (!preview.startsWith(MAGIC)) return null;
  const envelope = preview.slice(MAGIC.length);
  const kind = field(field(envelope, TYPE), KIND);
  if (!kind) return null;
  const object = field(envelope, OBJECT, true);
  const metadata = field(object, METADATA, true);
  const labels = [...fieldsOf(metadata)].filter(({ no }) => no === LABELS)
    .map(({ bytes }) => glimpse(`${field(bytes, KEY)}=${field(bytes, VALUE)}`));
  // Fields are written in the order of their numbers, so a later one proves that no label is missing.
  if (metadata !== field(object, METADATA) && ![...fieldsOf(metadata, true)].some(({ no }) => no > LABELS)) labels.push("…");
  const created = new Date(Number(varint(field(field(metadata, CREATED), SECONDS))) * 1000);
  return new Map(Object.entries({
    kind: glimpse(kind), namespace: glimpse(field(metadata, NAMESPACE)), name: glimpse(field(metadata, NAME)),
    created: created.getTime() > 0 ? created.toISOString().replace(".000", "") : "", labels: labels.join(","),
  }).filter(([, text]) => text));
}

/** A value's start on one line. @param {Bytes} [preview] */
export function previewText(preview = "") {
  const summary = objectSummary(preview);
  if (!summary) return glimpse(preview);
  const { kind, namespace, name = "", created, labels } = Object.fromEntries(summary);
  return [kind, namespace ? `${namespace}/${name}` : name, created && texts.keys.age(ago(Date.parse(created), serverNow())), labels].filter(Boolean).join(" ");
}
