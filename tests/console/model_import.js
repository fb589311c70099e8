// Import files in every supported form, and the files that must be refused.
import { fromText } from "../../src/api/console/web/core/bytes.js";
import { ImportFile } from "../../src/api/console/web/model/import/file.js";
import { equal, matches, test } from "./check.js";

async function read(name, content, options = {}) {
  const file = new ImportFile(new File([content], name), options);
  const entries = [];
  try {
    for await (const entry of file.entries()) entries.push(entry);
  } catch (error) {
    return { error: error.message, entries };
  }
  const { incomplete, warnings } = file.records;
  return { entries, pairs: entries.map(({ key, value }) => [key, value]), warnings: [...(incomplete ? ["incomplete"] : []), ...warnings] };
}

async function reads(name, content, pairs, { warning = /^$/, ...options } = {}) {
  const got = await read(name, content, options);
  equal(name, got.error ?? got.pairs, pairs.map((pair) => pair.map(fromText)));
  matches(name + " warnings", got.warnings?.join("\n") ?? "", warning);
}

const refuses = async (name, content, pattern, options) => matches(name, (await read(name, content, options)).error, pattern);

const utf16 = (text, littleEndian) => {
  const view = new DataView(new ArrayBuffer(2 * text.length));
  for (let i = 0; i < text.length; i++) view.setUint16(2 * i, text.charCodeAt(i), littleEndian);
  return view;
};
const latin1 = (text) => Uint8Array.from(text, (c) => c.charCodeAt(0));

const THREE = [["/imp/a", '{"t": "Zoë"}'], ["/imp/b", "two"], ["/imp/c", "3"]];
const kvs = THREE.map(([key, value]) => ({ key: btoa(key), create_revision: 5, mod_revision: 5, version: 1, value: btoa(fromText(value)) }));
const header = { cluster_id: 1, revision: 9 };
const etcd = JSON.stringify({ header, kvs, count: 3 });
const rows = THREE.map(([k, v]) => JSON.stringify({ k, v, mod: 5, created: 5, version: 1, size: v.length }) + "\n");
const exported = rows.join("") + '{"keys":3,"rev":9}\n';
const pairs = THREE.map(([key, value]) => ({ key, value }));
const csv = 'key,value\n/imp/a,"{""t"": ""Zoë""}"\n/imp/b,two\n/imp/c,3\n';
const yaml = "/imp/a: '{\"t\": \"Zoë\"}'\n/imp/b: two\n/imp/c: 3\n";

async function formats() {
  const files = {
    "export.ndjson": exported,
    "export-as-array.json": `[${exported.trim().replaceAll("\n", ",\n")}]`,
    "etcdctl.json": etcd,
    "indented.json": JSON.stringify(JSON.parse(etcd), null, 2),
    "kvs-only.json": JSON.stringify(kvs),
    "two-responses.json": [kvs.slice(0, 1), kvs.slice(1)].map((some) => JSON.stringify({ count: String(some.length), kvs: some, header })).join("\n"),
    "decoded.json": JSON.stringify(pairs, null, 2),
    "pairs.ndjson": pairs.map((one) => JSON.stringify(one)).join("\n\n"),
    "capitals.json": JSON.stringify(THREE.map(([Key, Value]) => ({ Value, Key }))),
    "map.json": JSON.stringify(Object.fromEntries(THREE)),
    "consul.json": JSON.stringify(kvs.map(({ key, value }) => ({ key: atob(key), flags: 0, value }))),
    "table.csv": csv,
    "semicolons.csv": "sep=;\n" + csv.replaceAll(",", ";") + ";\n\n",
    "tabs.txt": csv.replaceAll(",", "\t").replace("key\tvalue", '"Key"\t"Value"'),
    "map.yaml": "# settings\n---\n" + yaml,
    "yaml-without-extension": yaml,
    "list.yml": pairs.map(({ key, value }) => `- key: ${key}\n  value: |-\n    ${value}\n`).join(""),
    "etcdctl.yaml": etcd,
  };
  for (const [name, text] of Object.entries(files)) {
    await reads(name, text, THREE);
    await reads("bom-crlf-" + name, "\ufeff" + text.replaceAll("\n", "\r\n"), THREE);
  }
  for (const name of ["export.ndjson", "table.csv", "list.yml"]) {
    const text = files[name];
    await reads("cr-" + name, text.replaceAll("\n", "\r"), THREE);
    for (const little of [true, false]) for (const bom of ["\ufeff", ""]) await reads("utf16-" + name, utf16(bom + text, little), THREE);
  }
  const { entries } = await read("binary", '{"k64":"/wA=","v64":"AP4=","lease":"7587895334134876181"}\n{"keys":1,"rev":2}');
  equal("binary export", entries.map(({ key, value, lease }) => [key, value, lease]), [["\xff\0", "\0\xfe", "7587895334134876181"]]);
  equal("64-bit lease", (await read("a", '{"key":"YQ==","mod_revision":1,"lease":7587895334134876181}')).entries[0].lease, "7587895334134876181");
  for (const text of ["", " \n", "[]", "{}", '{"keys":0,"rev":1}', JSON.stringify({ header })]) await reads("empty " + text, text, []);
}

async function prefixes() {
  const under = (prefix) => THREE.map(([key, value]) => [prefix + key.slice(5), value]);
  await reads("empty destination", etcd, THREE, { from: "/imp/" });
  await reads("destination", etcd, under("/new/"), { from: "/imp/", to: "/new/" });
  await reads("empty source", etcd, under("/old/imp/"), { to: "/old" });
  await reads("strip", etcd, under(""), { from: "/imp/", strip: true });
  await reads("filter", etcd, [THREE[1]], { from: "/imp/b" });
  await refuses("nothing left", etcd, /^Line 1: the key \/imp\/b would be empty/, { from: "/imp/b", strip: true });
}

async function base64() {
  // All four strings are valid base64.
  const plain = [["/app/ttl", "3600"], ["/app/debug00", "true"]];
  const objects = (more) => JSON.stringify(plain.map(([key, value]) => ({ key, value, ...more })));
  await reads("plain pairs", objects(), plain);
  await reads("plain pairs in kvs", `{"kvs":${objects({ version: 1 })}}`, plain, { warning: /ignored: "version"/ });
  await reads("flags.csv", "key,flags,value\n/app/ttl,0,3600\n", [plain[0]], { warning: /ignored: "flags"/ });
  await reads("consul", '[{"key":"app/port","flags":0,"value":"ODA4MA=="}]', [["app/port", "8080"]]);
  await reads("consul API", '[{"LockIndex":0,"Key":"app/","Flags":0,"Value":null,"CreateIndex":1,"ModifyIndex":1}]', [["app/", ""]], { warning: /Every value in the file is empty/ });
  const bare = JSON.stringify(kvs.map(({ key, value }) => ({ key, value })));
  await refuses("base64 without metadata", bare, /^Line 1: .*plain text or base64/);
  await reads("base64 selected", bare, THREE, { encoding: "base64" });
  await reads("text selected", bare, kvs.map(({ key, value }) => [key, value]), { encoding: "text" });
  const secret = '[{"key":"/a","value":"ODA4MA=="}]';
  await reads("base64 value", secret, [["/a", "ODA4MA=="]], { warning: /look like base64/ });
  await reads("base64 values selected", secret, [["/a", "8080"]], { encoding: "values" });
  await refuses("decoded with metadata", objects({ mod_revision: 3 }), /^Line 1: .*already decoded/);
  await reads("decoded with metadata as text", objects({ mod_revision: 3 }), plain, { encoding: "text" });
  await refuses("not base64", '[\n{"key":"/imp/a-b","value":"","mod_revision":3}]', /^Line 2: "key" is not base64/);
  await reads("exports ignore the selection", exported, THREE, { encoding: "base64" });
}

async function values() {
  const unquoted = '{"k":"/a","v":["x", "y"]}\n{"k":"/b","v":1.10}\n{"k":"/c","v":12345678901234567890}\n{"k":"/d","v":{"t":"x"}}\n';
  await reads("as written", unquoted + '{"keys":4}', [["/a", '["x", "y"]'], ["/b", "1.10"], ["/c", "12345678901234567890"], ["/d", '{"t":"x"}']]);
  await reads("spelling.yaml", "a: 1.10\nb: 0755\nc: no\nd: &x 2024-01-02\ne: *x\nf: 'null'\ng: |\n  x\n",
    [["a", "1.10"], ["b", "0755"], ["c", "no"], ["d", "2024-01-02"], ["e", "2024-01-02"], ["f", "null"], ["g", "x\n"]]);
  await reads("cells.csv", 'Title\nvalue,key\n"a\r\nb",/a\n,/b\n x,/c', [["/a", "a\r\nb"], ["/b", ""], ["/c", " x"]], { warning: /header in line 2.*\n.*space, first in line 6/ });
  await refuses("null", unquoted + '{"k":"/e","v":null}', /^Line 5: "v" is null/);
  await refuses("null.yaml", "a: 1\nb:\n", /^Line 2: "b" is null/);
  await refuses("nested.yaml", "a: 1\napp:\n  port: 1\n", /^Line 2: "app" has nested fields/);
  await refuses("wrapper", '{"items":[{"key":"a","value":"b"}]}', /^Line 1: "items" has nested fields/);
  await refuses("surrogate", '{"k":"a","v":"\\ud800"}', /^Line 1: .*surrogate/);

  const omitted = async (...responses) => (await read("a", responses.map((some) => JSON.stringify({ header, kvs: some })).join("")))
    .entries.map((entry) => entry.omitted?.keysOnly ?? null);
  const keysOnly = kvs.map((kv) => ({ ...kv, value: undefined }));
  equal("--keys-only", await omitted(keysOnly), [true, true, true]);
  equal("an empty value", await omitted([keysOnly[0], kvs[1]], [keysOnly[2]]), [false, null, true]);
}

async function csvAssumptions() {
  await reads("cp1252.csv", latin1("key;value\r\n/a;1\r\n/Zo\xeb;\x935 \x80\x94\r\n"), [["/a", "1"], ["/Zoë", "“5 €”"]],
    { warning: /^The file is not UTF-8, so it is read as Windows-1252. Line 3 then has "Zoë"[^\n]*$/ });
  const long = "x".repeat(300000);
  await reads("late-cp1252.txt", latin1(`key,value\n/a,${long}\n/b,\xe9`), [["/a", long], ["/b", "é"]], { warning: /Windows-1252. Line 3/ });

  const trimmed = { warning: /^Spaces before and after cells are removed[^\n]*$/ };
  const two = [["/a", "Night shift"], ["/b", "2"]];
  for (const delimiter of ",;\t|") await reads("padded.csv", "key, value\n/a, Night shift\n/b,2\n".replaceAll(",", delimiter), two, trimmed);
  await reads("aligned.csv", " key | value \r\n /a  | Night shift \r\n /b  |\xa02\r\n", two, trimmed);
  await reads("padded-rows.csv", "key,value\n/a, Night shift\n\n/b, 2\n", two, trimmed);
  await reads("padded-quotes.csv", '"key", "value"\n"/a", "x, ""y""\n z" \n/b, \n', [["/a", 'x, "y"\n z'], ["/b", ""]], trimmed);
  await reads("quoted-spaces.csv", 'key, value\n/a, " x "\n', [["/a", " x "]], { warning: /are removed.*\n.*line 2. The spaces are imported/ });
  await reads("one-padded-row.csv", "key,value\n/a, x\n/b,2\n", [["/a", " x"], ["/b", "2"]], { warning: /^Some cells.*are imported/ });
}

async function incomplete() {
  await reads("--limit", JSON.stringify({ header, kvs: kvs.slice(0, 2), more: true, count: 3 }), THREE.slice(0, 2), { warning: /only 2 of 3 keys/ });
  await reads("--count-only", JSON.stringify({ header, count: 3 }), [], { warning: /only 0 of 3 keys/ });
  await reads("cut and reformatted", rows.slice(0, 2).join("").replace(/^{/gm, "{ "), THREE.slice(0, 2), { warning: /^incomplete$/ });
  await reads("line removed", exported.replace(rows[2], ""), THREE.slice(0, 2), { warning: /counts 3 keys, but the file has 2/ });
  for (const text of [etcd, exported.trim().replace("ë", "e")]) {
    // Each position near the end: in a string, in a number and between entries.
    for (let length = text.length - 60; length < text.length; length++) {
      equal(`cut after ${length}`, (await read("a", text.slice(0, length))).warnings?.[0], "incomplete");
    }
  }
}

async function refusals() {
  for (const [name, content, pattern] of [
    ["wrong field", '{"k":"/imp/a","value":"true"}\n', /^Line 1: the field "v" is missing. The entry has: "k", "value"/],
    ["misspelled value", rows[0] + '{"k":"/b","val":"x"}', /^Line 2: the field "v" is missing/],
    ["misspelled fields", rows[0] + '{"kk":"/b","vv":"x"}', /^Line 2: the fields differ/],
    ["misspelled etcd value", '{"key":"YQ==","mod_revision":1,"valeu":"YQ=="}', /^Line 1: the field "value" is missing/],
    ["both encodings", '{"k":"a","v":"b","v64":"Yg=="}', /^Line 1: the entry has both/],
    ["field twice", '{"k":"a","v":"b","v":"c"}', /^Line 1: the field "v" appears twice/],
    ["key twice", rows[0] + rows[1] + rows[0], /^Line 3: the key \/imp\/a is also in line 1/],
    ["empty key", '{"k":"","v":"b"}', /^Line 1: the key is empty/],
    ["comma", rows[0] + '{"k":"/imp/b","v":"two",}\n' + rows[2], /^Line 2: invalid JSON: remove the comma before '}'/],
    ["open string", rows[0] + '{"k":"/imp/b,"v":"two"}\n' + rows[2], /^Line 2: invalid JSON/],
    ["text between lines", rows[0] + "Error: context deadline exceeded\n", /^Line 2: invalid JSON.*found Error/],
    ["escape", '\r\n\r\n{"k":"a","v":"C:\\dir"}', /^Line 3: .*escape/],
    ["cp1252", latin1(rows[1] + rows[0]), /^Line 2: the text is not UTF-8/],
    ["cp1252.yaml", latin1("a: 1\nb: caf\xe9"), /^Line 2: the text is not UTF-8/],
    ["mixed.csv", latin1("key,value\n/a,Zo\xc3\xab\n/b,Zo\xeb\n"), /^Line 3: the text is not UTF-8/],
    ["bom-cp1252.csv", latin1("\xef\xbb\xbfkey,value\n/b,Zo\xeb\n"), /^Line 2: the text is not UTF-8/],
    ["cp850.csv", latin1("key,value\n/a,M\x81ller\n"), /^Line 2: the text is not UTF-8/],
    ["broken-utf16.csv", utf16("key,value\n/a,\ud800\n", true), /^Line 2: the text is not valid UTF-16/],
    ["plain etcdctl output", "/imp/a\none\n", /^Line 1: .*add -w json/],
    ["gzip", latin1("\x1f\x8b\x08\0"), /gzip/],
    ["sheet.xlsx", "PK\x03\x04", /save it as CSV/],
    ["utf32", latin1("\xff\xfe\0\0{\0\0\0"), /UTF-32/],
    ["no-header.csv", "/a,1\n", /^Line 1: the CSV header is missing/],
    ["extra-cell.csv", 'key,value\n/a,"1\n2"\n/b,x,y\n', /^Line 4: the header has 2 columns, but this row has 3/],
    ["open-quote.csv", 'key,value\n/a,1\n/b,"x\n/c,2\n', /^Line 3: a quoted cell/],
    ["padded-open-quote.csv", 'key, value\n/a, 1\n/b, "x\n', /^Line 3: a quoted cell/],
    ["after-quote.csv", 'key,value\n/a,"x"y\n', /^Line 2: a quoted cell/],
    ["syntax.yaml", "a: 1\nb: c: d\n", /^Line 2: invalid or unsupported YAML/],
    ["tag.yaml", "a: 1\nb: !secret x\n", /^Line 2: invalid or unsupported YAML/],
    ["deep.yaml", "[".repeat(20000), /YAML/],
  ]) await refuses(name, content, pattern);
}

// Several pieces of the file, with an object, a character and a line break across their ends.
async function longFiles() {
  const many = Array.from({ length: 6000 }, (_, i) => [`/k/${i}`, `é"\\${"€".repeat(i === 9 ? 300000 : i % 50)}`]);
  const text = many.map(([key, value]) => JSON.stringify({ key, value }) + "\r\n").join("");
  await reads("long", text, many);
  await refuses("long with an error", text + "x", /^Line 6001: /);
  await refuses("long with a bad byte", new Blob([text, latin1("\xff")]), /^Line 6001: the text is not UTF-8/);
}

test(async () => {
  for (const part of [formats, prefixes, base64, values, csvAssumptions, incomplete, refusals, longFiles]) await part();
});
