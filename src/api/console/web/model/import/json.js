// Reads the objects of a JSON or NDJSON file of any length. Only one object is held at a time:
// a top-level array and the "kvs" array of an etcd response are read element by element.
import { tighten } from "../json.js";
import { FileError, countLineBreaks } from "./text.js";

/** @typedef {import("./records.js").Field} Field */
/** @typedef {import("./records.js").Item} Item */

const OBJECT_MAX = 64 * 1024 * 1024; // characters
const END = Symbol("end of the buffered text");
const SPACE = /[ \t\r\n]*/y;
const WORD = /[^\s,:"[\]{}]*/y;
const STRING_MARK = /["\\\r\n]/g;
const BRACKET = /["[\]{}]/g;

/** A position in the text. Its methods throw END when they need text that is not buffered. */
class Cursor {
  text = "";
  at = 0;
  line = 1;

  /** @param {AsyncIterator<string>} pieces */
  constructor(pieces) {
    this.pieces = pieces;
  }

  /**
   * Runs `read`, and repeats it with twice the text whenever it needs more.
   * @template T @param {() => T} read @returns {Promise<T>} rejects with END at the end of the file
   */
  async run(read) {
    for (const { line } = this; ;) {
      const { at } = this;
      try {
        return read();
      } catch (error) {
        if (error !== END) throw error;
      }
      [this.text, this.at, this.line] = [this.text.slice(at), 0, line];
      const held = this.text.length;
      if (held > OBJECT_MAX) throw new FileError(line, "the object is larger than 64 MiB. Write one object per key.");
      while (this.text.length <= 2 * held) {
        const { done, value } = await this.pieces.next();
        if (done) break;
        this.text += value;
      }
      if (this.text.length === held) throw END;
    }
  }

  /** Skips whitespace and returns the next character. */
  peek() {
    if (this.text.charCodeAt(this.at) > 32) return this.text[this.at];
    SPACE.lastIndex = this.at;
    const space = SPACE.exec(this.text)?.[0] ?? "";
    this.at += space.length;
    this.line += countLineBreaks(space);
    if (this.at === this.text.length) throw END;
    return this.text[this.at];
  }

  /** @param {string} expected */
  unexpected(expected) {
    if (/,\s*[}\]]$/.test(this.text.slice(Math.max(0, this.at - 200), this.at + 1))) {
      return new FileError(this.line, `invalid JSON: remove the comma before '${this.text[this.at]}'.`);
    }
    const found = /^.{0,20}/su.exec(this.text.slice(this.at, this.at + 40).split(/[\r\n]/)[0])?.[0];
    return new FileError(this.line, `invalid JSON: expected ${expected}, found ${found}`);
  }

  /** Consumes one of the given characters. @param {string} marks */
  take(marks) {
    const mark = this.peek();
    if (!marks.includes(mark)) throw this.unexpected([...marks].map((one) => `'${one}'`).join(" or "));
    this.at++;
    return mark;
  }

  /** @param {number} from the opening quote */
  stringEnd(from) {
    STRING_MARK.lastIndex = from + 1;
    for (let mark; (mark = STRING_MARK.exec(this.text)); STRING_MARK.lastIndex++) {
      if (mark[0] === '"') return mark.index + 1;
      if (mark[0] === "\\") continue;
      throw new FileError(
        this.line + countLineBreaks(this.text.slice(this.at, from)), "invalid JSON: a string has no closing quote.",
      );
    }
    throw END;
  }

  nestedEnd() {
    let depth = 0;
    BRACKET.lastIndex = this.at;
    for (let mark; (mark = BRACKET.exec(this.text));) {
      if (mark[0] === '"') BRACKET.lastIndex = this.stringEnd(mark.index);
      else if ("[{".includes(mark[0])) depth++;
      else if (--depth === 0) return mark.index + 1;
    }
    throw END;
  }

  wordEnd() {
    WORD.lastIndex = this.at;
    WORD.test(this.text);
    if (WORD.lastIndex === this.text.length) throw END;
    return WORD.lastIndex;
  }

  /**
   * Consumes a value. Anything but a string keeps its spelling.
   * @returns {Omit<Field, "name">}
   */
  value() {
    const first = this.peek();
    const { line } = this;
    const nested = first === "{" || first === "[";
    const end = first === '"' ? this.stringEnd(this.at) : nested ? this.nestedEnd() : this.wordEnd();
    const text = this.text.slice(this.at, end);
    let parsed;
    try {
      parsed = JSON.parse(text);
    } catch {
      if (nested) throw new FileError(line, "invalid JSON in the object or array that starts in this line.");
      if (first !== '"') throw this.unexpected("a value");
      throw new FileError(line, "invalid JSON: a string has a control character or an unknown \\ escape.");
    }
    this.at = end;
    if (first === '"') return { line, kind: "string", text: parsed };
    if (!nested) return { line, kind: parsed === null ? "null" : "literal", text };
    const breaks = countLineBreaks(text);
    this.line += breaks;
    // The indentation of a value that spans lines belongs to the file.
    return { line, kind: "json", text: breaks ? tighten(text) : text };
  }

  /**
   * Consumes the fields of an object, up to its end or into its "kvs" array.
   * @param {"{" | ",}"} start "{" for a new object, ",}" to continue after that array
   * @param {boolean} stopAtKvs
   */
  fields(start, stopAtKvs) {
    /** @type {Field[]} */
    const fields = [];
    let mark = this.take(start);
    const { line } = this;
    if (mark === "{" && this.peek() === "}") mark = this.take("}");
    for (; mark !== "}"; mark = this.take(",}")) {
      if (this.peek() !== '"') throw this.unexpected("a field name in double quotes");
      const name = this.value().text;
      this.take(":");
      if (stopAtKvs && name === "kvs" && this.peek() === "[") return { line, fields, atKvs: true };
      fields.push({ name, ...this.value() });
    }
    return { line, fields, atKvs: false };
  }
}

/** @param {Cursor} cursor @returns {AsyncGenerator<Item>} */
async function* elements(cursor) {
  let mark = await cursor.run(() => cursor.take("[") && cursor.peek() === "]" && cursor.take("]"));
  while (mark !== "]") {
    const { line, fields } = await cursor.run(() => {
      if (cursor.peek() !== "{") throw cursor.unexpected('an object such as {"key": "/a", "value": "1"}');
      return cursor.fields("{", false);
    });
    yield { line, fields, place: "list" };
    mark = await cursor.run(() => cursor.take(",]"));
  }
}

/**
 * @param {AsyncIterator<string>} pieces
 * @param {() => void} oncut called if the file ends inside an object or array
 * @returns {AsyncGenerator<Item>}
 */
export async function* jsonItems(pieces, oncut) {
  const cursor = new Cursor(pieces);
  let inside = false;
  try {
    for (; ; inside = false) {
      const first = await cursor.run(() => cursor.peek());
      inside = true;
      if (first === "[") {
        yield* elements(cursor);
        continue;
      }
      const { line, fields, atKvs } = await cursor.run(() => cursor.fields("{", true));
      if (atKvs) {
        yield* elements(cursor);
        fields.push(...(await cursor.run(() => cursor.fields(",}", false))).fields);
      }
      yield { line, fields, place: atKvs ? "response" : "top" };
    }
  } catch (error) {
    if (error !== END) throw error;
    if (inside) oncut();
  }
}
