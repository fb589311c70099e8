// What changes, as it does: one stream a tab, let go while the tab is hidden, taken
// up again where it ended.
import { Failure, has, keyValue, lacks, open } from "./api.js";
import { named, prefixEnd, toBase64, unnamed } from "./bytes.js";
import { refresh } from "./session.js";

/** @typedef {import("./bytes.js").Bytes} Bytes */
/**
 * @typedef {{prefix?: Bytes, key?: Bytes, hidesHeartbeats?: boolean}} Watched heartbeats are hidden if all watches ask for it
 * @typedef {{type: "put" | "delete" | "sum" | "compacted" | "alive" | "rights", watch: number, key: Bytes, mod: number, created?: number,
 *   version?: number, size?: number, lease?: string, preview?: Bytes, puts?: number, deletes?: number, keys?: {key: Bytes, mod: number, deleted: boolean}[]}} Event
 */

export const PREVIEW_MAX = 1024; // bytes of a value; the limit of the `tree` endpoint

/**
 * Each line of an answer as it comes.
 * @param {Response} answer
 * @param {(line: any) => void} online
 */
export async function eachLine(answer, online) {
  const reader = /** @type {ReadableStream} */ (answer.body).pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (;;) {
    const { done, value } = await reader.read();
    if (done) break;
    const lines = (rest + value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) if (line.trim()) online(JSON.parse(line));
  }
  if (rest.trim()) online(JSON.parse(rest));
}

/** Where one watch resumes. The watches of a stream advance separately. */
class Position {
  /** The first change of `rev` that is still wanted. */
  sub = 0;
  #delivered = 0; // changes of `rev`
  #repeats = 0; // how many of them a stream without `sub`, such as etcd's watch, has yet to repeat

  /** @param {Watched} watched @param {number} rev the first one that may be incomplete; 0: not known yet */
  constructor(watched, rev) {
    this.watched = watched;
    this.rev = rev;
  }

  /** Records that no revision before `rev` is still wanted. @param {number} rev */
  advance(rev) {
    if (rev <= this.rev) return;
    [this.rev, this.sub, this.#delivered, this.#repeats] = [rev, 0, 0, 0];
  }

  beginStream() { this.#repeats = this.#delivered; }

  /**
   * Records one change, which more of its revision may follow. Returns false if it was delivered before.
   * @param {number} rev @param {number} [sub]
   */
  pass(rev, sub = 0) {
    this.advance(rev);
    if (rev < this.rev || (sub === 0 && this.#repeats-- > 0)) return false;
    this.#delivered++;
    this.sub = sub + 1;
    return true;
  }
}

/**
 * Follows the console's own stream. A summary always ends with a whole revision.
 * @param {Position[]} positions
 * @param {AbortSignal} signal
 * @param {(event: Event) => void} onevent
 */
async function follow(positions, signal, onevent) {
  const watches = positions.map(({ watched: { key, prefix = "" }, rev, sub }) => ({
    ...(key === undefined ? named("prefix", prefix) : named("key", key)),
    from: rev || undefined, from_sub: sub || undefined,
  }));
  const hides = positions.every(({ watched }) => watched.hidesHeartbeats);
  const answer = await open("/console/v1/live", { watches, values: PREVIEW_MAX, hide_heartbeats: hides }, signal);
  await eachLine(answer, (line) => {
    if (line.type === "end") throw new Failure(line.code, line.message, 200);
    const event = {
      ...line, key: unnamed(line, "k") ?? "", watch: line.watch ?? 0, preview: unnamed(line, "v"),
      mod: line.mod ?? line.to ?? line.rev ?? 0,
      keys: line.keys?.map(
        (/** @type {any} */ key) => ({ key: unnamed(key, "k"), mod: key.mod, deleted: key.deleted ?? false }),
      ),
    };
    const { type, mod } = event;
    const position = positions[event.watch];
    if (type === "open" || type === "alive") positions.forEach((one) => one.advance(mod + 1));
    else if (type === "sum" || type === "compacted") position.advance(mod + 1);
    else if ((type === "put" || type === "delete") && !position.pass(mod, line.sub)) return;
    onevent(event);
  });
}

/**
 * The same by etcd's watch, in which a response has only whole revisions. The revision in its header
 * can be ahead of the watch, except in a progress notification.
 * @type {typeof follow}
 */
async function followPlainly(positions, signal, onevent) {
  const requests = positions.map(({ watched: { key, prefix = "" }, rev }, i) => ({
    create_request: {
      key: toBase64(key ?? (prefix || "\0")),
      range_end: key === undefined ? toBase64(prefix ? prefixEnd(prefix) : "\0") : undefined,
      start_revision: rev || undefined, watch_id: String(i + 1), progress_notify: true,
    },
  }));
  const answer = await open("/v3/watch", requests.map((one) => JSON.stringify(one)).join("\n"), signal);
  await eachLine(answer, ({ result, error }) => {
    if (error) throw new Failure(error.code, error.message, 200);
    const { events = [], created, canceled } = result;
    const watch = Number(result.watch_id ?? 1) - 1;
    const position = positions[watch];
    const [rev, compacted] = [Number(result.header?.revision ?? 0), Number(result.compact_revision ?? 0)];
    if (!position) return;
    if (compacted) {
      position.advance(compacted);
      onevent({ type: "compacted", watch, key: "", mod: compacted });
      throw new Failure(11, "the watch was canceled by a compaction", 200);
    }
    for (const event of events) {
      const { value, ...kv } = keyValue(event.kv);
      if (!position.pass(kv.mod)) continue;
      onevent({ type: event.type === "DELETE" ? "delete" : "put", watch, ...kv, size: value.length, preview: value.slice(0, PREVIEW_MAX) });
    }
    if (events.length) position.advance(Number(events.at(-1).kv.mod_revision) + 1);
    else if (!canceled && !(created && position.rev)) position.advance(rev + 1);
    onevent({ type: "alive", watch, key: "", mod: rev });
  });
}

// The console's stream says something every 5 s. One that doesn't has been cut off without
// a word, as when this machine has slept.
const SILENT = 12000;

/**
 * Follows until the function it returns is called. @param {Watched[]} watched
 * @param {number} from the first revision wanted; 0: from now on
 * @param {(event: Event) => void} onevent
 */
export function watch(watched, from, onevent) {
  let control = new AbortController();
  let [ended, running, silence] = [false, false, 0];
  let wait = 1000;
  const positions = watched.map((one) => new Position(one, from));
  const renew = () => control.abort();
  const take = (/** @type {Event} */ event) => {
    wait = 1000;
    clearTimeout(silence);
    if (has("live")) silence = setTimeout(renew, SILENT);
    if (event.type === "rights") return void refresh().catch(() => {});
    onevent(event);
  };
  /** False: not to be tried again. */
  const once = async () => {
    control = new AbortController();
    for (const position of positions) position.beginStream();
    try {
      await (has("live") ? follow : followPlainly)(positions, control.signal, take);
    } catch (error) {
      control.abort(); // the stream may still be open
      if (error instanceof Failure && error.missing && has("live")) lacks("live");
      else if (error instanceof Failure && [7, 16].includes(error.code)) return false;
    }
    clearTimeout(silence);
    return true;
  };
  const run = async () => {
    if (running) return;
    running = true;
    while (!ended && !document.hidden && await once()) {
      if (!ended && !document.hidden) await new Promise((resolve) => setTimeout(resolve, wait));
      wait = Math.min(wait * 2, 8000);
    }
    running = false;
  };
  const seen = () => (document.hidden ? renew() : run());
  document.addEventListener("visibilitychange", seen);
  addEventListener("online", renew);
  run();
  return () => {
    ended = true;
    document.removeEventListener("visibilitychange", seen);
    removeEventListener("online", renew);
    control.abort();
  };
}
