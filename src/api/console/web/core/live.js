// What changes, as it does: one stream a tab, let go while the tab is hidden, taken
// up again where it ended.
import { Failure, has, keyValue, lacks, open } from "./api.js";
import { named, prefixEnd, toBase64, unnamed } from "./bytes.js";
import { refresh } from "./session.js";

/** @typedef {import("./bytes.js").Bytes} Bytes */
/**
 * @typedef {{prefix?: Bytes, key?: Bytes}} Watched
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

/**
 * The console's own stream.
 * @param {Watched[]} watched
 * @param {number} from
 * @param {AbortSignal} signal
 * @param {(event: Event) => void} onevent
 */
async function follow(watched, from, signal, onevent) {
  const watches = watched.map((one) => ({
    ...(one.key === undefined ? named("prefix", one.prefix ?? "") : named("key", one.key)),
    from: from || undefined,
  }));
  const answer = await open("/console/v1/live", { watches, values: PREVIEW_MAX }, signal);
  await eachLine(answer, (line) => {
    if (line.type === "end") throw new Failure(line.code, line.message, 200);
    onevent({
      ...line, key: unnamed(line, "k") ?? "", watch: line.watch ?? 0, preview: unnamed(line, "v"),
      mod: line.mod ?? line.to ?? line.rev ?? 0,
      keys: line.keys?.map(
        (/** @type {any} */ key) => ({ key: unnamed(key, "k"), mod: key.mod, deleted: key.deleted ?? false }),
      ),
    });
  });
}

/**
 * The same by etcd's watch.
 * @type {typeof follow}
 */
async function followPlainly(watched, from, signal, onevent) {
  const requests = watched.map(({ key, prefix = "" }, i) => ({
    create_request: {
      key: toBase64(key ?? (prefix || "\0")),
      range_end: key === undefined ? toBase64(prefix ? prefixEnd(prefix) : "\0") : undefined,
      start_revision: from || undefined, watch_id: String(i + 1), progress_notify: true,
    },
  }));
  const answer = await open("/v3/watch", requests.map((one) => JSON.stringify(one)).join("\n"), signal);
  await eachLine(answer, ({ result, error }) => {
    if (error) throw new Failure(error.code, error.message, 200);
    const watch = Number(result.watch_id ?? 1) - 1;
    const rev = Number(result.header?.revision ?? 0);
    if (result.compact_revision) onevent(
      { type: "compacted", watch, key: "", mod: Number(result.compact_revision) },
    );
    for (const event of result.events ?? []) {
      const { value, ...kv } = keyValue(event.kv);
      onevent({ type: event.type === "DELETE" ? "delete" : "put", watch, ...kv, size: value.length, preview: value.slice(0, PREVIEW_MAX) });
    }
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
  let [wait, next] = [1000, from];
  const renew = () => control.abort();
  const take = (/** @type {Event} */ event) => {
    wait = 1000;
    clearTimeout(silence);
    if (has("live")) silence = setTimeout(renew, SILENT);
    if (event.type === "rights") return void refresh().catch(() => {});
    if (event.mod) next = Math.max(next, event.mod + 1);
    onevent(event);
  };
  /** False: not to be tried again. */
  const once = async () => {
    control = new AbortController();
    try {
      await (has("live") ? follow : followPlainly)(watched, next, control.signal, take);
    } catch (error) {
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
