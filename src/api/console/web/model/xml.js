// XML as lines to read: an element a line, with its folds and paths.

/** @typedef {import("./json.js").Row} Row */
/** @typedef {import("./json.js").Token} Token */
/** @typedef {import("./json.js").Path} Path */

// What isn't closed ends the reading: looking for its end at each "<" would take for ever.
const PART = /(<!--[^]*?-->|<!\[CDATA\[[^]*?\]\]>|<[?!](?!--|\[CDATA\[)[^>]*>)|<(\/?)([^\s>/!?]+)((?:"[^"]*"|'[^']*'|[^>"'])*)>|([^<]+)/y;

/** @param {string} text @returns {Token[]} */
const attributes = (text) => text.split(/("[^"]*"|'[^']*')/).map((part, i) => (
  /** @type {Token} */ ({ type: i % 2 ? "string" : "number", text: part })
)).filter((token) => token.text);

/** @param {string} text @returns {Row[]} */
export function xmlLines(text) {
  /** @type {Row[]} */
  const rows = [];
  /** @type {{row: number, path: Path, names: Map<string, number>}[]} */
  const open = [{ row: -1, path: null, names: new Map() }];
  const add = (/** @type {Token[]} */ tokens, /** @type {Path} */ path) => rows.push({ indent: open.length - 1, tokens, path });
  PART.lastIndex = 0;
  let at = 0;
  while (at < text.length) {
    const match = PART.exec(text);
    if (!match) {
      add([{ type: "string", text: text.slice(at) }], null);
      break;
    }
    at = PART.lastIndex;
    const [all, note, ends, name, rest, words] = match;
    const top = open[open.length - 1];
    if (words !== undefined) {
      if (words.trim()) add([{ type: "string", text: words.trim() }], top.path);
    } else if (note !== undefined) add([{ type: "note", text: all }], top.path);
    else if (!ends) {
      const n = (top.names.get(name) ?? 0) + 1;
      top.names.set(name, n);
      const path = { up: top.path, step: n > 1 ? `${name}[${n}]` : name };
      add([{ type: "key", text: "<" + name }, ...attributes(rest), { type: "key", text: ">" }], path);
      if (!rest.endsWith("/")) open.push({ row: rows.length - 1, path, names: new Map() });
    } else {
      if (open.length > 1) open.pop();
      const token = /** @type {Token} */ ({ type: "key", text: all });
      const inside = rows.length - 1 - top.row;
      // An element with a few words, or none, stands on one line.
      if (inside === 0) rows[top.row]?.tokens.push(token);
      else if (inside === 1 && rows[top.row + 1].tokens[0].type === "string" && top.row >= 0) {
        const [only] = rows.splice(-1);
        rows[top.row].tokens.push(...only.tokens, token);
      } else {
        add([token], top.path);
        if (top.row >= 0) rows[top.row].close = rows.length - 1;
      }
    }
  }
  return rows;
}

/** @param {Path} path */
export function xpath(path) {
  let text = "";
  for (let one = path; one; one = one.up) text = `/${one.step}${text}`;
  return text || "/";
}
