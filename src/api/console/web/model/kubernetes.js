// What a kube-apiserver writes: "k8s\0", then an envelope with the object's type and the
// object. The names of its metadata are known here, the others come with descriptors.
import { read, roomFor } from "./message.js";
import { MAGIC } from "./preview.js";
import { fieldsOf } from "./protobuf.js";
import { typesOf } from "./types.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/** @typedef {import("./types.js").Types} Types */

const META = typesOf({
  TypeMeta: "1 apiVersion, 2 kind",
  "k8s.Time": "1 seconds int64, 2 nanos int32",
  "k8s.FieldsV1": "1 Raw",
  mapOfText: "1 key, 2 value",
  mapOfBytes: "1 key, 2 value bytes",
  OwnerReference: "1 kind, 3 name, 4 uid, 5 apiVersion, 6 controller bool, 7 blockOwnerDeletion bool",
  ManagedFieldsEntry: "1 manager, 2 operation, 3 apiVersion, 4 time k8s.Time, 6 fieldsType, " +
    "7 fieldsV1 k8s.FieldsV1, 8 subresource",
  ObjectMeta: "1 name, 2 generateName, 3 namespace, 4 selfLink, 5 uid, 6 resourceVersion, 7 generation int64, " +
    "8 creationTimestamp k8s.Time, 9 deletionTimestamp k8s.Time, 10 deletionGracePeriodSeconds int64, " +
    "11 labels [mapOfText], 12 annotations [mapOfText], 13 ownerReferences [OwnerReference], " +
    "14 finalizers [string], 17 managedFields [ManagedFieldsEntry]",
  Any: "1 metadata ObjectMeta",
  Specified: "1 metadata ObjectMeta, 2 spec Unknown, 3 status Unknown",
  ConfigMap: "1 metadata ObjectMeta, 2 data [mapOfText], 3 binaryData [mapOfBytes], 4 immutable bool",
  Secret: "1 metadata ObjectMeta, 2 data [mapOfBytes], 3 type, 4 stringData [mapOfText], 5 immutable bool",
});
/** Kinds that have a spec and a status behind their metadata. */
const SPECIFIED = [
  "Pod", "Node", "Service", "Namespace", "PersistentVolume", "PersistentVolumeClaim", "ReplicationController",
  "Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job", "CronJob", "Ingress", "PodDisruptionBudget",
  "HorizontalPodAutoscaler", "CustomResourceDefinition", "APIService",
];

// Structs that Go embeds: in a manifest their fields stand in the object around them.
const EMBEDDED = /^(handler|volumeSource|persistentVolumeSource|localObjectReference|ephemeralContainerCommon)$/;

/**
 * The message type of an object: apps/v1 Deployment is k8s.io.api.apps.v1.Deployment.
 * @param {string} version
 * @param {string} kind
 * @param {Types | undefined} types
 */
function typeOf(version, kind, types) {
  const [group, number] = version.includes("/") ? version.split("/") : ["core", version];
  const end = `.${group.split(".")[0]}.${number}.${kind}`;
  const name = [...types?.messages.keys() ?? []].find((one) => one.endsWith(end));
  return name !== undefined && types ? { type: types.messages.get(name), types } : {
    type: META.get(kind === "ConfigMap" || kind === "Secret" ? kind : SPECIFIED.includes(kind) ? "Specified" : "Any"),
    types: { messages: META, enums: new Map() },
  };
}

/**
 * The object in an envelope, with its type in front as in a manifest; `known`: by its
 * own descriptor.
 * @param {Bytes} value
 * @param {Types} [types]
 */
export function readObject(value, types) {
  const envelope = [...fieldsOf(value.slice(MAGIC.length))];
  const { 1: about = "", 2: object = "" } = Object.fromEntries(envelope.map(({ no, bytes }) => [no, bytes]));
  const meta = { messages: META, enums: new Map() };
  const head = read(about, META.get("TypeMeta"), meta);
  const { apiVersion, kind } = Object.fromEntries((head.fields ?? []).map(([name, one]) => [name, one.string ?? ""]));
  const found = typeOf(apiVersion ?? "", kind ?? "", types);
  const tree = read(object, found.type, found.types, roomFor({ sparse: true, inline: EMBEDDED }));
  return { tree: { ...tree, fields: [...head.fields ?? [], ...tree.fields ?? []] }, known: found.types === types };
}

/**
 * An object that was read without descriptors, without the parts that have only field numbers.
 * @param {import("./yaml.js").Tree} tree
 */
export function namedPart(tree) {
  const fields = tree.fields?.filter(([name]) => !/^(spec|status|\d+)$/.test(name));
  return fields?.length === tree.fields?.length ? tree : { fields, cut: true };
}
