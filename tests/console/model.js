// What the page knows without a page: run in a browser by TestModel, gives what is wrong.
import { consoleOf } from "../../src/api/console/web/core/consoles.js";
import { fromText, named, prefixEnd, read, show, unnamed } from "../../src/api/console/web/core/bytes.js";
import { href, parse as place } from "../../src/api/console/web/core/router.js";
import { remove, request, save, shellWord } from "../../src/api/console/web/model/change.js";
import { healthOf } from "../../src/api/console/web/model/health.js";
import { texts } from "../../src/api/console/web/texts.js";
import { format, isJson, lines, members, pathText } from "../../src/api/console/web/model/json.js";
import { above, readPage } from "../../src/api/console/web/model/listing.js";
import { groups } from "../../src/api/console/web/model/many.js";
import { bears } from "../../src/api/console/web/model/members.js";
import { changedLines, merge, merged } from "../../src/api/console/web/model/merge.js";
import { joined, sums } from "../../src/api/console/web/model/samples.js";
import { asJson } from "../../src/api/console/web/model/commands.js";
import { read as readMessage } from "../../src/api/console/web/model/message.js";
import { readObject } from "../../src/api/console/web/model/kubernetes.js";
import { txnRequest } from "../../src/api/console/web/model/kv.js";
import { rangeTools, txnLine, txnText, txnTools } from "../../src/api/console/web/model/tools.js";
import { readTypes } from "../../src/api/console/web/model/types.js";
import { editForm, formOf, formsOf, fromEdit, pieceOf, toEdit } from "../../src/api/console/web/model/value.js";
import { xmlLines, xpath } from "../../src/api/console/web/model/xml.js";
import { toYaml, yamlLines } from "../../src/api/console/web/model/yaml.js";
import { parse, words } from "../../src/api/console/web/model/words.js";

/** @type {string[]} */
const wrong = [];
const is = (name, got, wanted) => {
  const [a, b] = [JSON.stringify(got), JSON.stringify(wanted)];
  if (a !== b) wrong.push(`${name}: ${a}, wanted ${b}`);
};
const throws = (name, run) => {
  try {
    run();
    wrong.push(`${name}: nothing thrown`);
  } catch { /* as it should */ }
};

// Bytes: every one of them comes back from what is shown, and from a URL.
const all = Array.from({ length: 256 }, (_, i) => String.fromCharCode(i)).join("");
for (const bytes of [all, fromText("größe/日本\u200b\\x41"), "\\", "\xff\xfe", "", "a\nb"]) {
  is("show and read", read(show(bytes)), bytes);
  is("URL", place(href("keys", { key: bytes })).params.key ?? "", bytes);
  is("named", unnamed(named("k", bytes), "k"), bytes);
  for (const form of ["hex", "base64"]) is(form, fromEdit(toEdit(bytes, form), form), bytes);
}
is("one line", /[\n\r]/.test(show(all)), false);
is("prefix end", ["a", "a\xff", "\xff\xff", "/app/"].map(prefixEnd), ["b", "b", "\0", "/app0"]);
is("folders above", above("/a/b/c", "/"), ["/", "/a/", "/a/b/"]);
is("folders above a folder", above("/a/b/", "/"), ["/", "/a/"]);

// Links to other consoles: only what is a page, and reached from here.
const page = (text) => ({ origin: new URL(text).origin, hostname: new URL(text).hostname, hash: "#/keys?in=/a/" });
const linkTo = (at, ...console_urls) => consoleOf({ name: "m2", self: false, console_urls }, page(at));
is("console", linkTo("http://localhost:8080", "http://localhost:8081"), "http://localhost:8081/#/keys?in=/a/");
is("the same host", linkTo("http://10.0.0.1:1", "http://m2:1", "http://10.0.0.1:2"), "http://10.0.0.1:2/#/keys?in=/a/");
is("no console", [
  linkTo("http://10.0.0.1:1", "http://localhost:1"), linkTo("http://10.0.0.1:1", "http://10.0.0.1:1"),
  linkTo("http://10.0.0.1:1", "javascript:alert(1)", "http://", "file:///etc/passwd"), linkTo("http://10.0.0.1:1"),
], [null, null, null, null]);

// Charts: what has come since goes behind what was there.
const points = (step, end, ...a) => ({ step, end, series: { a } });
is("joined", joined(points(1, 2000, 1, 2), points(1, 3000, 3)), points(1, 3000, 1, 2, 3));
is("joined after a restart", joined(points(1, 2000, 1, 2), points(1, 6400, 3)), points(1, 6400, 1, 2, null, null, null, 3));
is("another step", joined(points(1, 2000, 1, 2), points(10, 3000, 3)), points(10, 3000, 3));
is("joined and cut", joined(points(1, 1, ...Array(900).fill(0)), points(1, 1001, 7)).series.a.length, 900);
is("sums", sums([[1, null, null], [2, 3, null]]), [3, 3, null]);

// JSON keeps its numbers, its order and what is doubled.
const big = '{"b":12345678901234567890,"a":[],"a":{"x":[1,{"y":"\\u00e9,:"}]},"e":{}}';
is("format", format(big).replace(/\s/g, ""), big);
is("format twice", format(format(big)), format(big));
is("folds", lines(big).filter((line) => line.close !== undefined).length, 4);
is("JSON", ["{}", "[1]", "1", "{a:1}", '"x"', " {\n}"].map(isJson), [true, true, false, false, false, true]);
is("paths", lines('{"a":[1,{"b c":2}]}').map((row) => pathText(row.path)), [".", ".a", ".a[0]", ".a[1]", '.a[1]["b c"]', ".a[1]", ".a", "."]);

// What a value is. Text stays text where it could be a message by chance.
const forms = {
  json: ["{}", "[1]"], yaml: ["a: 1\nb:\n- c\n", "---\na: 1\n"], xml: ["<a/>", "<?xml?>\n<a>b</a>"],
  text: ["x", "hi", "a\nb", "a: 1", "http://a", "<img src=x", "line: 1\nno key\n", "größe".replace(/./g, fromText)],
  protobuf: ["\x08\x01", "\n$0b1f7c52-3b0e-4f39-9d5e-6a1c2f7d8e90", "\x0a\x03abc\x10\x05"],
  hex: ["\0", "\xff", "\0\0\0\x07", "\x08"], k8s: ["k8s\0"],
};
for (const [form, values] of Object.entries(forms)) is(form, values.map(formOf), values.map(() => form));
is("edited as", ["{}", "\xff", "\x08\x01", "a\r\nb"].map(editForm), ["text", "hex", "hex", "text"]);
is("a piece ends with a letter", pieceOf(fromText("aößb"), 4), fromText("aö"));

// Protobuf by its wire format.
const none = { messages: new Map(), enums: new Map() };
const asYaml = (bytes, type, types = none) => toYaml(readMessage(bytes, types.messages.get(type), types));
is("numbers", asYaml("\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x10\xff\xff\xff\xff\xff\xff\xff\xff\x7f\x1d\0\0\xc0\x3f"), "1: -1\n2: 9223372036854775807\n3: 1.5  # or 1069547520");
is("nested", asYaml("\x0a\x04\x08\x01\x10\x02\x0a\x03\x0a\x01a\x12\x02\xff\0"), '1:\n  - 1: 1\n    2: 2\n  - 1: a\n2: "ff 00"  # 2 bytes');
const long = (no, bytes) => String.fromCharCode(no * 8 + 2, bytes.length) + bytes;
const field = (name, no, kind, type = "", label = 1) => long(2, long(1, name) + `\x18${String.fromCharCode(no)}\x20${String.fromCharCode(label)}\x28${String.fromCharCode(kind)}` + (type && long(6, type)));
const types = readTypes(long(1, long(2, "p") + long(4, long(1, "M") + field("num", 1, 17) + field("all", 2, 5, "", 3) + field("e", 3, 14, ".p.E") + field("in", 4, 11, ".p.M")) +
  long(5, long(1, "E") + long(2, long(1, "ONE") + "\x10\x01"))));
is("by its type", asYaml("\x08\x03\x12\x03\x01\x02\x03\x18\x01\x22\x02\x18\x05\x2a\x01x", "p.M", types), "num: -2\nall:\n  - 1\n  - 2\n  - 3\ne: ONE\nin:\n  e: 5\n5: x");
is("no descriptors", ["", "abc", "\xff", "{}"].map(readTypes), [null, null, null, null]);

// YAML: what is written means what it was; lines know where they belong.
const strings = ["", "true", "1", "1.5", "a: b", "- a", "#", "a #b", " a", "null", "a\nb", "a\nb\n", "a\n\n", "\n", "10.0.0.1", "é"];
is("texts", strings.map((string) => toYaml({ fields: [["k", { string }]] }).slice(3)), ['""', '"true"', '"1"', '"1.5"', '"a: b"', '"- a"', '"#"', '"a #b"', '" a"', '"null"', "|-\n  a\n  b", "|\n  a\n  b", "|+\n  a\n", '"\\n"', "10.0.0.1", '"é"']);
const rows = yamlLines("a:\n- b: 1\n  c: |\n    d: 2\n- 3\n\n'e f':\n  g: [1] # x\n");
is("YAML paths", rows.map((row) => pathText(row.path)), [".a", ".a[0].b", ".a[0].c", ".a[0].c", ".a[1]", ".a[1]", '["e f"]'.replace(/^/, "."), '.["e f"].g']);
is("YAML folds", rows.map((row) => row.close ?? 0), [4, 3, 3, 0, 0, 0, 7, 0]);
is("YAML stays as it is", rows.map((row) => row.tokens.map((token) => token.text).join("")).join("\n"), "a:\n- b: 1\n  c: |\n    d: 2\n- 3\n\n'e f':\n  g: [1] # x");
const xml = xmlLines('<?xml?><a b="1>"><c>x</c><c/><c><d/>y</c></a>');
is("XML", xml.map((row) => "  ".repeat(row.indent) + row.tokens.map((token) => token.text).join("")), ["<?xml?>", '<a b="1>">', "  <c>x</c>", "  <c/>", "  <c>", "    <d/>", "    y", "  </c>", "</a>"]);
is("XML paths", xml.map((row) => xpath(row.path)).slice(1, 6), ["/a", "/a/c", "/a/c[2]", "/a/c[3]", "/a/c[3]/d"]);

// Values made to keep the page busy: each is read, in no time that depends on how it nests.
const varint = (n) => (n > 127 ? String.fromCharCode(n % 128 + 128) + varint(Math.floor(n / 128)) : String.fromCharCode(n));
const nest = [""];
for (let size = 0; size < 1e6;) size += nest[nest.push("\x0a" + varint(size)) - 1].length;
for (const value of [
  nest.reverse().join(""), "\x08\x01".repeat(5e5), "\x0a\0".repeat(5e5), "\x0a" + varint(1e6) + "\n".repeat(1e6), "\n".repeat(1e6),
  "[".repeat(5e5), "<a>" + "<!-- >".repeat(1e5) + "</a>", "<a ".repeat(3e5) + ">", "a:\n" + "- ".repeat(5e5), "a: b\nb" + ":b".repeat(5e5),
  "a: " + "1".repeat(2e5) + "x\nb: 1",
]) {
  const [form] = formsOf(value);
  const text = form === "protobuf" ? asYaml(value) : pieceOf(value, 1 << 18);
  if (form === "xml") xmlLines(text);
  else yamlLines(text);
  is("bounded", toYaml(readObject("k8s\0\x12" + varint(value.length) + value).tree).length < 1e7, true);
}

is("members", [...members(big, false)], [["b", "12345678901234567890"], ["a", '{"x":[1,{"y":"\\u00e9,:"}]}'], ["e", "{}"]]);
is("members of a part", [...members('{"a":"x,\\n","b":[1,2],"c":3,"d":"lo', true)], [["a", "x,\n"], ["b", "[1,2]"], ["c", "3"]]);
is("no members", ["{}", "[1]", "text"].map((text) => members(text, false)?.size ?? null), [0, null, null]);

// Merging: what one side changed is taken, what both did is chosen.
const join = (base, mine, theirs, choice = []) => merged(merge(base, mine, theirs), choice);
is("both sides", join("a\nb\nc\nd\ne\n", "A\nb\nc\nd\ne\n", "a\nb\nc\nd\nE\n"), "A\nb\nc\nd\nE\n");
is("the same change", join("a\nb\n", "a\nc\n", "a\nc\n"), "a\nc\n");
is("a clash is mine", join("a\n", "b\n", "c\n"), "b\n");
is("or theirs", join("a\n", "b\n", "c\n", ["theirs"]), "c\n");
is("or both", join("a\n", "b\n", "c\n", ["both"]), "c\nb\n");
is("all deleted", join("a\nb\n", "", "a\nb\n"), "");
is("added at one place", merge("a\nb\n", "a\n1\nb\n", "a\n2\nb\n").filter((hunk) => hunk.clash).length, 1);
is("changed lines", changedLines("a\nb", "a\nc").map(({ sign, text }) => sign + text), [" a\n", "-b", "+c"]);

// A line of a shell.
const first = (line) => words(line)?.pipe[0];
is("quotes", first(`put 'a b' "c \\"d\\"" e\\ f $'\\x41\\n' ''`), ["put", "a b", 'c "d"', "e f", "A\n", ""]);
is("joined", first(`a'b'"c"d`), ["abcd"]);
is("pipe", words("get x | grep 'a|b'")?.pipe, [["get", "x"], ["grep", "a|b"]]);
is("open quote", [words("get 'x"), words('get "x'), words("get x\\")], [null, null, null]);
is("flags", parse(["k", "--prefix", "--limit", "3", "--rev=4", "--", "--x"], ["prefix", "limit=", "rev="]), { values: ["k", "--x"], flags: { prefix: true, limit: "3", rev: "4" } });
throws("unknown flag", () => parse(["--nothing"], ["prefix"]));
throws("no value", () => parse(["--limit"], ["limit="]));
for (const word of ["a", "a b", "it's", "a\nb", "$HOME", "\xff\x00'", "größe"].map((text) => (text.includes("\xff") ? text : fromText(text)))) {
  is("shell word", first("x " + shellWord(word))?.[1], word);
}
is("a change as etcdctl has it", txnTools({ ...request(save("/a", 'x"y', "255", 7)), failure: [] }, { origin: "", hostname: "" }).etcdctl, 'etcdctl txn <<\'END\'\nmod("/a") = "7"\n\nput "/a" "x\\"y" --lease=ff\n\n\nEND');
const text = [
  'value("a") = "x\\xff\\x0a"', 'mod("p", "q") < "7"', 'lease("a") != "ff"', "", 'put "a b" "it\'s" --lease=ff --prev-kv', 'put "a" --ignore-value',
  'get "" --prefix --rev=3 --limit=2 --sort-by=MODIFY --order=DESCEND --keys-only --min-mod-rev=2', "", 'del "a" "c"', 'del "a" --from-key --prev-kv', "",
].join("\n");
is("a transaction comes back from its words", txnText(txnRequest(text)), text);
is("and on one line", txnText(txnRequest(first("x " + txnLine(txnRequest(text)).slice(8))?.[1] ?? "")), text);
is("malformed", ['mod(a) = "1"', 'mod("a") = "x"', 'size("a") = "1"', "\nput a", "\nwatch a", "\nget a --nothing"].map((one) => {
  try {
    return txnRequest(one);
  } catch {
    return null;
  }
}), [null, null, null, null, null, null]);
is("a range for Go", rangeTools({ key: btoa("a"), range_end: btoa("b"), sort_target: "MOD", limit: "3" }, { origin: "", hostname: "" }).go,
  'answer, err := client.Get(ctx, "a", clientv3.WithRange("b"), clientv3.WithLimit(3), clientv3.WithSort(clientv3.SortByModRevision, clientv3.SortNone))');
is("numbers of 64 bits", asJson({ lease: "7587881234567890123", key: "1234", version: "1" }), '{"lease":7587881234567890123,"key":"1234","version":1}');
is("deletes compare", remove([{ key: "a", mod: 3 }]).when, [{ key: "a", target: "mod", is: "=", value: 3 }]);

// A quorum, before and after a member goes.
const three = [1, 2, 3].map((n) => ({ learner: false, reachable: n !== 3 }));
is("quorum", bears(three, { voters: -1, up: 0 }), { before: { voters: 3, needed: 2, spare: 0 }, after: { voters: 2, needed: 2, spare: 0 } });

// A folder by etcd's API alone: complete, in order, page by page.
const keys = ["/a", "/a/1", "/a/2", "/b", "/c/x/y", "/c/z", "/d"];
const range = async ({ key, end, limit }) => {
  const within = keys.filter((one) => one >= key && (end === "\0" || one < end));
  return { rev: 1, count: within.length, more: within.length > limit, kvs: within.slice(0, limit).map((one) => ({ key: one, value: "", mod: 1, created: 1, version: 1, lease: "0" })) };
};
const pages = async () => {
  const found = [];
  let after;
  do {
    const page = await readPage(range, { prefix: "/", sep: "/", limit: 2, after });
    found.push(...page.items.map((item) => item.key));
    after = page.next;
  } while (after);
  return found;
};

/** Requests have room for 127 keys, and none has one twice. */
const grouped = async () => {
  const found = [];
  const parts = [...Array.from({ length: 200 }, (_, i) => String(i)), "199"].map((key) => ({ key, bytes: 3 }));
  for await (const some of groups(parts, { ops: () => 1, keys: ({ key }) => [key] })) found.push(some.length);
  return found;
};

// Cluster health. In the member lists, u is a voter that is up, d one that is down, and l a learner that is down.
for (const [members, healthy, risk] of [
  ["uud", "2 of 3 healthy", "one more failure stops writes"], ["uuud", "3 of 4 healthy", "one more failure stops writes"],
  ["uuuud", "4 of 5 healthy", "2 more failures stop writes"], ["uudl", "2 of 3 healthy", "one more failure stops writes"],
  ["udd", "1 of 3 healthy", "this member cannot reach a quorum"],
]) {
  const health = healthOf([...members].map((kind) => ({ reachable: kind === "u", learner: kind === "l" })));
  is("health of " + members, [texts.health.healthy(health.healthy, health.voters), texts.health.risk(health.spare)], [healthy, risk]);
}

globalThis.checked = Promise.all([pages(), grouped()]).then(([found, sizes]) => {
  is("pages of a folder", found, ["/a", "/a/", "/b", "/c/", "/d"]);
  is("groups", sizes, [127, 73, 1]);
  return wrong;
});
