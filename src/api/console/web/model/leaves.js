// The flat objects in a JSON text of any length, which comes in pieces: a line of an
// export each, or those in the one long line that `etcdctl get -w json` prints.

const MARK = /["{}]/g;
const IN_STRING = /["\\]/g;

/**
 * Where the string ends that begins before `at`, or -1.
 * @param {string} text
 * @param {number} at
 */
function stringEnd(text, at) {
  IN_STRING.lastIndex = at;
  for (let found = IN_STRING.exec(text); found; found = IN_STRING.exec(text)) {
    if (found[0] === '"') return found.index;
    IN_STRING.lastIndex++;
  }
  return -1;
}

export class Leaves {
  #rest = ""; // from the last object or string that isn't complete
  #depth = 0; // of objects around that

  /**
   * The texts of the objects that are complete with this piece.
   * @param {string} piece
   */
  add(piece) {
    const text = this.#rest + piece;
    const found = [];
    let [at, open] = [0, -1]; // open: where the innermost object begins
    this.#rest = "";
    for (;;) {
      MARK.lastIndex = at;
      const mark = MARK.exec(text);
      if (!mark) break;
      at = mark.index + 1;
      if (mark[0] === "{") {
        if (open >= 0) this.#depth++;
        open = mark.index;
      } else if (mark[0] === "}") {
        if (open >= 0) found.push(text.slice(open, at));
        else this.#depth--;
        open = -1;
      } else {
        at = stringEnd(text, at) + 1;
        if (at) continue;
        this.#rest = text.slice(open < 0 ? mark.index : open);
        return found;
      }
    }
    if (open >= 0) this.#rest = text.slice(open);
    return found;
  }

  get held() { return this.#rest.length; }
  /** Nothing that was begun is missing its end. */
  get whole() { return this.#depth === 0 && !this.#rest; }
}
