// Checks where core/live.js resumes after a stream has broken, against scripted streams.
import { lacks } from "../../src/api/console/web/core/api.js";
import { watch } from "../../src/api/console/web/core/live.js";
import { equal, test } from "./check.js";

const realTimeout = setTimeout;
globalThis.setTimeout = (run, ms) => (ms > 8000 ? 0 : realTimeout(run));
Object.defineProperty(globalThis, "sessionStorage", { value: { getItem: () => null } });
Object.defineProperty(document, "hidden", { value: false });

/** Plays one stream for each connection. Returns the changes, and the positions of each later request. */
function play(from, ...streams) {
  const [events, requests] = [[], []];
  return new Promise((resolve) => {
    globalThis.fetch = async (path, { body }) => {
      requests.push(path === "/v3/watch"
        ? body.split("\n").map((one) => JSON.parse(one).create_request.start_revision ?? 0).join()
        : JSON.parse(body).watches.map((one) => `${one.from ?? 0}.${one.from_sub ?? 0}`).join());
      if (streams.length) return new Response(streams.shift().map((line) => JSON.stringify(line) + "\n").join(""));
      stop();
      resolve([events.join(), ...requests.slice(1)]);
      return new Response("");
    };
    const stop = watch([{ prefix: "a" }, { prefix: "b" }], from, ({ type, key, mod }) => {
      if (type !== "alive" && type !== "open") events.push(`${key || type}@${mod}`);
    });
  });
}

const put = (k, mod, sub) => ({ type: "put", watch: Number(k[0] === "b"), k, mod, sub });
const sum = (index, to) => ({ type: "sum", watch: index, to, puts: 60, deletes: 0, keys: [] });
const opened = (rev) => ({ type: "open", rev });
const response = (id, revision, rest) => ({ result: { watch_id: String(id), header: { revision }, ...rest } });
const puts = (mod, ...keys) => ({ events: keys.map((key) => ({ kv: { key: btoa(key), mod_revision: String(mod) } })) });

test(async () => {
  equal("within a revision", await play(5, [opened(4), put("a1", 5), put("a2", 5, 1)], [opened(4)], [opened(4), put("a3", 5, 2), put("a1", 6)]),
    ["a1@5,a2@5,a3@5,a1@6", "5.2,5.0", "5.2,5.0", "6.1,5.0"]);
  equal("a watch lags", await play(5, [opened(4), put("a1", 9)], [opened(4), sum(1, 7)], [{ type: "alive", rev: 12 }]),
    ["a1@9,sum@7", "9.1,5.0", "9.1,8.0", "13.0,13.0"]);
  equal("one key twice", await play(5, [put("a1", 5), put("a1", 5, 1)]), ["a1@5,a1@5", "5.2,5.0"]);
  equal("from now on", await play(0, [], [opened(20)]), ["", "0.0,0.0", "21.0,21.0"]);
  equal("one watch is compacted", await play(5, [{ type: "compacted", watch: 0, rev: 8 }]), ["compacted@8", "9.0,5.0"]);
  equal("a member ignores from_sub", await play(5, [put("a1", 5)], [put("a1", 5), put("a2", 5)]), ["a1@5,a2@5", "5.1,5.0", "5.1,5.0"]);

  lacks("live");
  const created = (revision) => [1, 2].map((id) => response(id, revision, { created: true }));
  equal("etcd: the header is ahead", await play(5, created(30), [...created(30), response(1, 30, puts(6, "a1", "a2"))], [response(2, 31)]),
    ["a1@6,a2@6", "5,5", "7,5", "7,32"]);
  equal("etcd: from now on", await play(0, created(30), created(40)), ["", "31,31", "31,31"]);
  equal("etcd: compacted", await play(5, [response(1, 30, { canceled: true, compact_revision: "8" })]), ["compacted@8", "8,5"]);
});
