// YAML: trees written as it, and any of it as lines to read, with their folds and paths.

/** @typedef {import("./json.js").Row} Row */
/** @typedef {import("./json.js").Path} Path */
/**
 * @typedef {{string?: string, raw?: string, about?: string, fields?: [string, Tree][], items?: Tree[], cut?: boolean}} Tree
 * one of: a text, what is written as it is, a map, a list; `about` becomes a comment
 */

const BLOCK = 2000; // lines of a text that stand below each other
const WORD = /^[A-Za-z_/][\w./ @=+-]*(:[\w./@=+-]+)*$/;
const MEANS = /^(true|false|null|yes|no|on|off|y|n|nan|inf)$/i;
const AMOUNT = /^\d+([KMGTP]i?|m)$|^\d+(\.\d+){2,}$/; // 128Mi, 10.0.0.3
const isWord = (/** @type {string} */ text) => (
  AMOUNT.test(text) || (WORD.test(text) && !MEANS.test(text) && !text.endsWith(" "))
);

/** @param {string} text @param {string} space */
function textWords(text, space) {
  if (isWord(text)) return text;
  const lines = text.split("\n");
  if (lines.length < 2 || lines.length > BLOCK || /^\s|[^\t\n\x20-\x7e\xa0-\ud7ff\ue000-\ufffd]|[ \t]\n/.test(text)) {
    return JSON.stringify(text);
  }
  const end = /\n*$/.exec(text)?.[0].length ?? 0;
  if (end) lines.pop();
  return [`|${["-", ""][end] ?? "+"}`, ...lines.map((line) => line && space + line)].join("\n");
}

/**
 * A tree as YAML.
 * @param {Tree} tree
 */
export function toYaml(tree) {
  /** @type {string[]} */
  const out = [];
  /**
   * What stands behind a key or a dash that has been written.
   * @param {Tree} value @param {string} space of the lines below @param {string} head
   */
  const put = (value, space, head) => {
    const { string, raw, about, fields, items } = value;
    if (string !== undefined) out.push(`${head} ${textWords(string, space)}`);
    else if (raw !== undefined) out.push(`${head} ${raw}${about ? "  # " + about : ""}`);
    else if (!fields?.length && !items?.length) out.push(`${head} ${items ? "[]" : "{}"}${value.cut ? "  # …" : ""}`);
    else if (head.endsWith("-")) all(value, space, head + " ");
    else {
      out.push(head);
      all(value, space, space);
    }
  };
  /** @param {Tree} value @param {string} space @param {string} first what the first line begins with */
  const all = ({ fields = [], items, cut }, space, first) => {
    let head = first;
    for (const [name, one] of fields) {
      put(one, space + "  ", `${head}${isWord(name) || /^\d+$/.test(name) ? name : JSON.stringify(name)}:`);
      head = space;
    }
    for (const one of items ?? []) {
      put(one, space + "  ", head + "-");
      head = space;
    }
    if (cut) out.push(`${space}# …`);
  };
  if (tree.fields || tree.items) all(tree, "", "");
  else put(tree, "", "");
  return out.join("\n");
}

const LINE = /^( *)((?:- +|-$)*)(?:("(?:[^"\\]|\\.)*"|'[^']*'|[^\s#:"'{[][^:]*(?::[^\s:][^:]*)*)(:)(?=\s|$))?(.*)$/s;

/**
 * The tokens of what stands behind a key.
 * @param {string} text
 * @returns {import("./json.js").Token[]}
 */
function valueWords(text) {
  const [, value = "", note = ""] = /^(\s*(?:"(?:[^"\\]|\\.)*"|'[^']*'|(?:\S|\s(?!#))*))(.*)$/s.exec(text) ?? [];
  /** @type {"number" | "word" | "string"} */
  const type = /^\s*[-+]?(\d[\d_]*(\.\d*)?|\.\d+)([eE][-+]?\d+)?\s*$/.test(value) ? "number"
    : /^\s*(true|false|null|~|\||>|[|>][-+]|\[\]|\{\})\s*$/.test(value) ? "word" : "string";
  return [{ type, text: value }, { type: /** @type {const} */ ("note"), text: note }].filter((one) => one.text);
}

/**
 * The lines of a YAML text. What is indented further than a line belongs to it, and so
 * does a list that isn't.
 * @param {string} text
 * @returns {Row[]}
 */
export function yamlLines(text) {
  /** @type {{depth: number, row: number, path: Path, n: number}[]} */
  const open = [{ depth: -1, row: 0, path: null, n: 0 }];
  /** @type {Row[]} */
  const rows = [];
  const shut = (/** @type {number} */ depth, /** @type {number} */ last) => {
    while (open[open.length - 1].depth >= depth) {
      const { row } = /** @type {{row: number}} */ (open.pop());
      if (last > row) rows[row].close = last;
    }
  };
  let last = -1; // the last line that isn't empty
  let block = Infinity; // a text of many lines is indented further than this
  for (const [i, line] of text.replace(/\n$/, "").split("\n").entries()) {
    const space = line.length - line.trimStart().length;
    if (!line.trim()) {
      rows.push({ indent: 0, tokens: [], path: open[open.length - 1].path });
      continue;
    }
    if (space * 2 > block) {
      rows.push({ indent: 0, tokens: [{ type: "string", text: line }], path: open[open.length - 1].path });
      last = i;
      continue;
    }
    block = Infinity;
    const [, before = "", dashes = "", key, colon, rest = ""] = LINE.exec(line) ?? [];
    shut(before.length * 2 + (dashes ? 1 : 0), last);
    let path = open[open.length - 1].path;
    let at = before.length;
    const begin = (/** @type {string | number} */ step, /** @type {number} */ depth) => {
      path = { up: path, step };
      open.push({ depth, row: i, path, n: 0 });
    };
    for (const dash of dashes.match(/- *|-$/g) ?? []) {
      begin(open[open.length - 1].n++, at * 2 + 1);
      at += dash.length;
    }
    if (key !== undefined) begin(/^["']/.test(key) ? key.slice(1, -1) : key, at * 2);
    if (/^\s*[|>][-+\d]*\s*(#.*)?$/.test(rest)) block = (key === undefined ? before.length : at) * 2;
    const isNote = key === undefined && rest.startsWith("#");
    const gap = /^\s*/.exec(rest)?.[0] ?? "";
    rows.push({
      indent: 0, path, tokens: /** @type {import("./json.js").Token[]} */ ([
        { type: "mark", text: before + dashes }, { type: "key", text: key ?? "" },
        { type: "mark", text: (colon ?? "") + gap },
        ...(isNote ? [{ type: "note", text: rest }] : valueWords(rest.slice(gap.length))),
      ]).filter((token) => token.text),
    });
    last = i;
  }
  shut(0, last);
  return rows;
}
