// Decodes the text of an import file, piece by piece, and defines the reader's error.

const PIECE_BYTES = 256 * 1024;

/** The file cannot be imported. The message names the line and the cause. */
export class FileError extends Error {
  /** @param {number} line @param {string} cause */
  constructor(line, cause) {
    super(`Line ${line}: ${cause}`);
  }
}

/** @param {string} text */
export const countLineBreaks = (text) => text.match(/\r\n?|\n/g)?.length ?? 0;

/** @param {Blob} file @param {number} from @param {number} length */
const bytesAt = async (file, from, length) => new Uint8Array(await file.slice(from, from + length).arrayBuffer());

/**
 * Without a byte order mark, UTF-16 shows in the zero byte of the first character, which is
 * ASCII in every supported format.
 * @param {Blob} file
 */
async function encodingOf(file) {
  const start = String.fromCharCode(...await bytesAt(file, 0, 4));
  if (start.startsWith("\x1f\x8b")) throw new Error("The file is compressed with gzip. Decompress it first.");
  if (start === "PK\x03\x04") throw new Error("The file is a ZIP archive or a spreadsheet. Unpack it, or save it as CSV.");
  if (start === "\0\0\0\0") throw new Error("The file is binary. To restore a snapshot, run chorad snapshot restore.");
  if (/^(\0\0|..\0\0)/s.test(start)) throw new Error("The file is UTF-32 or binary. Save it as UTF-8.");
  if (/^(\xff\xfe|.\0)/s.test(start)) return "utf-16le";
  return /^(\xfe\xff|\0)/.test(start) ? "utf-16be" : "utf-8";
}

/**
 * TextDecoder reports no position, so the piece that failed is decoded again byte by byte.
 * @param {Blob} file @param {string} encoding @param {number} failedAt offset of that piece
 */
async function invalidLine(file, encoding, failedAt) {
  const decoder = new TextDecoder(encoding, { fatal: true });
  let [line, last] = [1, ""];
  const feed = (/** @type {Uint8Array} */ bytes) => {
    const text = decoder.decode(bytes, { stream: true });
    line += countLineBreaks(last + text) - countLineBreaks(last);
    last = text.at(-1) ?? last;
  };
  for (let at = 0; at < failedAt; at += PIECE_BYTES) feed(await bytesAt(file, at, PIECE_BYTES));
  const piece = await bytesAt(file, failedAt, PIECE_BYTES);
  try {
    for (let at = 0; at < piece.length; at++) feed(piece.subarray(at, at + 1));
  } catch { /* `line` is the line of the invalid byte */ }
  return line;
}

/** The first piece of the text, to recognize the format by. Invalid bytes are replaced. @param {Blob} file */
export const firstPiece = async (file) => new TextDecoder(await encodingOf(file)).decode(await bytesAt(file, 0, PIECE_BYTES));

/**
 * The file's text in pieces, without a byte order mark.
 * @param {Blob} file
 * @param {(bytes: number) => void} onread called with the number of bytes read so far
 * @returns {AsyncGenerator<string>}
 */
export async function* textPieces(file, onread) {
  const encoding = await encodingOf(file);
  const decoder = new TextDecoder(encoding, { fatal: true });
  for (let at = 0; at < file.size; at += PIECE_BYTES) {
    const bytes = await bytesAt(file, at, PIECE_BYTES);
    let text;
    try {
      text = decoder.decode(bytes, { stream: at + PIECE_BYTES < file.size });
    } catch {
      throw new FileError(
        await invalidLine(file, encoding, at),
        `the text is not ${encoding === "utf-8" ? "UTF-8" : "valid UTF-16"}. Save the file as UTF-8.`,
      );
    }
    onread(at + bytes.length);
    yield text;
  }
}

/**
 * The whole text, for formats whose parser does not stream.
 * @param {AsyncIterable<string>} pieces @param {string} format @param {number} limitMiB
 */
export async function wholeText(pieces, format, limitMiB) {
  let text = "";
  for await (const piece of pieces) {
    text += piece;
    if (text.length > limitMiB * 1024 * 1024) {
      throw new Error(`A ${format} file can have at most ${limitMiB} MiB. Split the file, or convert it to JSON.`);
    }
  }
  return text;
}

/**
 * Reads a file that is not UTF-8 as Windows-1252, in which Excel saves CSV. Any bytes can be read
 * that way, so this returns null on signs of another encoding: a zero byte, a byte that
 * Windows-1252 does not define, or a valid UTF-8 character, which a damaged UTF-8 file has.
 * @param {Blob} file
 * @param {(warning: string) => void} warn
 */
export async function windowsText(file, warn) {
  const bytes = await file.arrayBuffer();
  const text = new TextDecoder("windows-1252").decode(bytes);
  const asUtf8 = new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
  if (text.includes("\0") || /[\x80-\x9f]|ï¿½/.test(text) || /[^\p{ASCII}\ufffd]/u.test(asUtf8)) return null;
  const at = text.search(/\P{ASCII}/u);
  const [word] = /[\p{L}\d]*\P{ASCII}[\p{L}\d]*/u.exec(text.slice(Math.max(0, at - 20), at + 20)) ?? [];
  warn(`The file is not UTF-8, so it is read as Windows-1252. Line ${1 + countLineBreaks(text.slice(0, at))} then has "${word}". ` +
    "If that is wrong, save the file as UTF-8.");
  return text;
}
