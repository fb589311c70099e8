// Reads the mappings of a YAML file. Scalars keep their spelling: 1.10, 0755 and no stay text.
import { LineCounter, isAlias, isMap, isScalar, isSeq, parseAllDocuments, visit } from "yaml";
import { FileError } from "./text.js";

/** @typedef {import("./records.js").Field} Field */
/** @typedef {import("./records.js").Item} Item */

/**
 * The target of each alias, found in one pass. The library's Alias.resolve() makes one pass each.
 * @param {any} document
 */
function aliasTargets(document) {
  const [anchors, targets] = [new Map(), new Map()];
  visit(document, (/** @type {unknown} */ _, /** @type {any} */ node) => {
    if (isAlias(node)) targets.set(node, anchors.get(node.source));
    else if (node?.anchor) anchors.set(node.anchor, node);
  });
  return targets;
}

/**
 * @param {any} document
 * @param {(node: any) => number} lineOf
 * @returns {Generator<Item>}
 */
function* documentItems(document, lineOf) {
  const targets = aliasTargets(document);
  /** @param {any} pair @returns {Field} */
  const fieldOf = ({ key, value }) => {
    const line = lineOf(key ?? value);
    if (!isScalar(key)) throw new FileError(line, "a key name must be a string.");
    const [name, node] = [String(key.value), isAlias(value) ? targets.get(value) : value];
    if (isAlias(value) && !node) throw new FileError(line, `the alias *${value.source} has no anchor. Put the value in quotes.`);
    if (node && !isScalar(node)) return { name, line, kind: "nested", text: "" };
    const text = String(node?.value ?? "");
    const isNull = !node || (node.type === "PLAIN" && !node.tag && /^(|~|null|Null|NULL)$/.test(text));
    return { name, line, kind: isNull ? "null" : "string", text };
  };
  /** @param {any[]} nodes @returns {Item[]} */
  const listed = (nodes) => nodes.map((node) => {
    if (!isMap(node)) throw new FileError(lineOf(node), 'expected a list entry with the fields "key" and "value".');
    return { line: lineOf(node), fields: node.items.map(fieldOf), place: "list" };
  });

  const root = document.contents;
  if (isSeq(root)) yield* listed(root.items);
  else if (isMap(root)) {
    const kvs = root.get("kvs");
    if (isSeq(kvs)) yield* listed(kvs.items);
    const fields = root.items.filter((/** @type {any} */ pair) => !isSeq(kvs) || pair.value !== kvs).map(fieldOf);
    yield { line: lineOf(root), fields, place: isSeq(kvs) ? "response" : "top" };
  } else if (isScalar(root) && root.value) {
    throw new FileError(lineOf(root), 'expected lines such as "/app/port: 8080", with a space after the colon.');
  }
}

/** @param {string} text @returns {Generator<Item>} */
export function* yamlItems(text) {
  const lineCounter = new LineCounter();
  const lineAt = (/** @type {number} */ offset) => lineCounter.linePos(offset).line;
  try {
    // The caller reports duplicate keys. The library's check takes quadratic time.
    const options = { schema: "failsafe", uniqueKeys: false, prettyErrors: false, lineCounter };
    // YAML treats all three as line breaks, but the library does not recognize a lone CR.
    for (const document of parseAllDocuments(text.replace(/\r\n?/g, "\n"), options)) {
      const [problem] = [...document.errors, ...document.warnings];
      if (problem) throw new FileError(lineAt(problem.pos[0]), `invalid or unsupported YAML: ${problem.message}`);
      yield* documentItems(document, (node) => lineAt(node?.range?.[0] ?? 0));
    }
  } catch (error) {
    throw error instanceof RangeError ? new Error("The YAML is nested too deeply. Write one line per key.") : error;
  }
}
