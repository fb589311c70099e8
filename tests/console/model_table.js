// What the table view shortens, what it takes for a time, and how it summarizes Kubernetes objects.
import { fit, timeIn } from "../../src/api/console/web/model/columns.js";
import { previewText } from "../../src/api/console/web/model/preview.js";
import { equal, test } from "./check.js";

test(() => {
  const shared = (...texts) => fit(texts, (text) => text.length).shared;
  equal("up to a punctuation mark", shared("https://registry.example/alpha", "https://registry.example/apex", ""), "https://registry.example/");
  equal("never the whole text", shared("chora.billing.", "chora.billing.invoice_export"), "chora.");
  equal("short texts stay whole", shared("10.200.3.17", "10.200.3.18"), "");
  equal("one text stays whole", shared("chora.billing.invoice_export", "chora.billing.invoice_export"), "");

  const time = Date.UTC(2026, 2, 1, 8, 15, 30);
  for (const text of ["2026-03-01T08:15:30Z", "2026-03-01 09:15:30.000000+01:00", String(time), String(time / 1000)]) {
    equal(text, timeIn(text, "health"), time);
  }
  for (const [text, column] of [["2026-03-01T08:15:30", "health"], ["2026-13-01T08:15:30Z", "health"], ["2147483648", "quota"], ["30", "time"],
    ["1500000000", "uptime"], ["2000000000", "stats.cpu_time"], ["0001-01-01T00:00:00Z", "created"], ["9999-12-31T23:59:59Z", "due"]]) {
    equal(`${column} ${text}`, timeIn(text, column), NaN);
  }

  const field = (no, bytes) => String.fromCharCode(no * 8 + 2, bytes.length) + bytes;
  const label = (key, value) => field(11, field(1, key) + field(2, value));
  const metadata = field(1, "n1") + field(3, "") + field(8, "") + label("a", "1") + label("zone", "west") + field(12, "annotation");
  const node = "k8s\0" + field(1, field(1, "v1") + field(2, "Node")) + field(2, field(1, metadata));
  equal("no namespace or time", previewText(node), "Node n1 a=1,zone=west");
  equal("cut after the labels", previewText(node.slice(0, -3)), "Node n1 a=1,zone=west");
  equal("cut in a label", previewText(node.slice(0, -14)), "Node n1 a=1,…");
  equal("not an object", previewText("k8s\0text"), "k8s text");
});
