// Evaluates the paths of jq, such as .kvs[].key or .spec["a b"][0], on JSON text.
import { parseValue } from "./jsontree.js";
import { texts } from "../texts.js";

/** @typedef {import("./jsontree.js").Node} Node */

const STEP = /\.?(?:(\w+)|("(?:[^"\\]|\\.)*")|\[(-?\d+|"(?:[^"\\]|\\.)*"|)\])/gy;
/** @type {Node} */
const NULL = { open: "", tight: "null", items: [], end: "" };

/** @param {Node} node @param {string | number | null} step null for [] @returns {Node[]} */
function follow(node, step) {
  if (step === null && (node.open || node.tight === "null")) return node.items.map((item) => item.node);
  if (node.tight === "null") return [NULL];
  if (node.open === "[" && typeof step === "number") return [node.items.at(step)?.node ?? NULL];
  if (node.open === "{" && typeof step === "string") {
    return [node.items.filter((item) => JSON.parse(item.name) === step).at(-1)?.node ?? NULL];
  }
  throw new Error(`jq: cannot index ${node.tight.slice(0, 40)} with [${step === null ? "" : JSON.stringify(step)}]`);
}

/**
 * The values that the path selects, as JSON text. Numbers keep their spelling.
 * @param {string[]} documents @param {string} path
 */
export function jq(documents, path) {
  const steps = [...path.matchAll(STEP)];
  if (path !== "." && steps.map(([text]) => text).join("") !== path) throw new Error(texts.query.jq);
  let found = documents.filter((text) => text.trim()).map((text) => {
    const node = parseValue(text);
    if (!node) throw new Error(`jq: the input is not JSON: ${text.slice(0, 40)}`);
    return node;
  });
  for (const [, word, quoted, index] of steps) {
    const step = word ?? (index === "" ? null : JSON.parse(quoted ?? index));
    found = found.flatMap((node) => follow(node, step));
  }
  return found.map((node) => node.tight);
}
