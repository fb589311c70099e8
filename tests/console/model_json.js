// Editing, comparing and merging JSON without changing the bytes that the user did not edit.
import { bytesOf, display, mergeValues } from "../../src/api/console/web/model/draft.js";
import { jq } from "../../src/api/console/web/model/jq.js";
import { format, tighten } from "../../src/api/console/web/model/json.js";
import { changedFields } from "../../src/api/console/web/model/jsondiff.js";
import { digits, number } from "../../src/api/console/web/model/units.js";
import { equal, matches, test } from "./check.js";

function edit(stored, ...replacements) {
  const shown = display(stored, "text");
  return bytesOf({ ...shown, text: replacements.reduce((text, [from, to]) => text.replace(from, to), shown.text) });
}

function editing() {
  const python = '{"id": 12345678901234567890, "ratio": 1.10, "name": "Zo\\u00eb", "ports": [80, 443], "none": {}}';
  const layouts = {
    python, compact: tighten(python), newline: python + "\n", indented: format(python),
    "four spaces and CRLF": format(python).replace(/^ +/gm, "$&$&").replaceAll("\n", "\r\n") + "\r\n",
    irregular: ' { "id" :12345678901234567890 ,"ratio":\t1.10,\n\n "name": "Zo\\u00eb", "ports":[ 80,443 ],"none":{ } } ',
  };
  for (const [name, stored] of Object.entries(layouts)) {
    equal(`${name}: displayed`, display(stored, "text").text, format(python));
    equal(`${name}: not edited`, edit(stored), stored);
    equal(`${name}: two values`, edit(stored, ["1.10", "2.50"], ["443", "8443"]), stored.replace("1.10", "2.50").replace("443", "8443"));
    equal(`${name}: renamed`, edit(stored, ["name", "title"]), stored.replace("name", "title"));
    equal(`${name}: made invalid`, edit(stored, ["80", "eighty"], ["443", "44 3"]), stored.replace("80", "eighty").replace("443", "44 3"));
    equal(`${name}: replaced by text`, edit(stored, [/.*/s, " a\n  b "]), " a\n  b ");
  }
  const added = ['"ratio"', '"new":{"a":[1,2]},"ratio"'];
  equal("added", edit(python, added), python.replace('"ratio"', '"new": {"a": [1, 2]}, "ratio"'));
  equal("added to compact", edit(layouts.compact, added), layouts.compact.replace(...added));
  equal("added to indented", edit('{\r\n\t"ratio": 1\r\n}', added), '{\r\n\t"new": {\r\n\t\t"a": [\r\n\t\t\t1,\r\n\t\t\t2\r\n\t\t]\r\n\t},\r\n\t"ratio": 1\r\n}');
  equal("first removed", edit(python, [/"id".*/, ""]), python.replace(/"id": \d+, /, ""));
  equal("last removed", edit(python, [/,\s*"none": {}/, ""]), python.replace(', "none": {}', ""));
  equal("element inserted", edit("[[1,2],\n [3,  4]]", ["[", "[0,"]), "[0,\n [1,2],\n [3,  4]]");
  equal("duplicate names", edit('{"a":1, "a":  2}', ["2", "3"]), '{"a":1, "a":  3}');
  const deep = "[".repeat(1e5) + "]".repeat(1e5);
  equal("too deep to indent", [display(deep, "text").text.length, changedFields(deep, "[]")], [deep.length, null]);
  const [long, other] = [0, 1].map((odd) => `[${Array.from({ length: 30000 }, (_, i) => 2 * i + odd).join(", ")}]`);
  equal("all elements replaced", edit(long, [/.*/s, format(other)]) === other, true);
}

function diffs() {
  const diff = (before, after) => changedFields(before, after)?.map(({ sign, text, path }) => sign + text + (path ?? ""));
  equal("one field", diff('{"a": 1, "b": 2}', '{"b":3,"a":1}'), [" {", '-  "b": 2,', '+  "b": 3,', '   "a": 1', " }"]);
  equal("appended", diff("[1]", "[1, 2]"), [" [", "   1,", "+  2", " ]"]);
  equal("removed", diff('{"a":1,"b":[]}', '{"b":[]}'), [" {", '-  "a": 1,', '   "b": []', " }"]);
  equal("created", diff("", '{"a":1}'), ["+{", '+  "a": 1', "+}"]);
  equal("long numbers", diff("[12345678901234567890]", "[12345678901234567891]").length, 4);
  equal("only layout", diff('{"a": 1, "b": 2}', '{"b":2,"a":1}'), ["~4"]);
  equal("path", diff('{"x":{"a b":[0,1,2,3,4]}}', '{"x":{"a b":[0,1,2,3,5]}}')[0], '~4.x["a b"][4]');
  equal("not JSON", diff("a", "{}"), undefined);
}

function merges() {
  const merge = (values, choice) => {
    const { hunks, result } = mergeValues(values, "text");
    return [hunks.filter((hunk) => hunk.clash).length, bytesOf(result(hunks.map(() => choice)))];
  };
  equal("adjacent fields", merge(['{"a": 1, "b": 2}', '{"a": 9, "b": 2}', '{"a": 1, "b": 8}']), [0, '{"a": 9, "b": 8}']);
  equal("their layout", merge(['{"a": 1, "b": 2}', '{"a": 9, "b": 2}', '{"b":8,"a":1}\n']), [0, '{"b":8,"a":9}\n']);
  equal("both append", merge(['{"a": 1}', '{"a": 1, "m": 2}', '{"a": 1, "t": 3}']), [0, '{"a": 1, "t": 3, "m": 2}']);
  equal("both remove", merge(['{"a":1,"b":2}', '{"a":1}', '{"b":2}']), [0, "{}"]);
  equal("in elements", merge(['[{"a":1,"b":1}]', '[{"a":2,"b":1}]', '[{"a":1,"b":2}]']), [0, '[{"a":2,"b":2}]']);
  const removed = ['{"a": 1, "b": 2}', '{"a": 1}', '{"a": 1, "b": 3}'];
  equal("conflict, mine", merge(removed, "mine"), [1, removed[1]]);
  equal("conflict, theirs", merge(removed, "theirs"), [1, removed[2]]);
  equal("conflict, both", merge(["[1]", "[1,2]", "[1,3]"], "both"), [1, "[1,3,2]"]);
  equal("their binary value", merge(["a", "b", "\xff"], "theirs"), [1, "\xff"]);
}

function paths() {
  const document = '{"id": 12345678901234567890, "a-b": [{"c": "x"}, {"c": [1, 2]}]}';
  for (const [path, wanted] of Object.entries({
    ".id": ["12345678901234567890"], '.["a-b"][].c': ['"x"', "[1,2]"], '."a-b"[-1].c[0]': ["1"], ".none.x": ["null"], ".constructor": ["null"],
  })) equal("jq " + path, jq([document], path), wanted);
  for (const [input, path, pattern] of [["text", ".a", /not JSON/], ["1", ".a", /cannot index/], ["{}", ".a | length", /Only jq paths/]]) {
    let message = "";
    try {
      jq([input], path);
    } catch (error) {
      ({ message } = error);
    }
    matches("jq " + path, message, pattern);
  }
}

test(() => {
  for (const part of [editing, diffs, merges, paths]) part();
  equal("revisions", [number(1065), " 1 234 567 ", "7", "1,06", "1.065", "-1", ""].map(digits), ["1065", "1234567", "7", "", "", "", ""]);
});
