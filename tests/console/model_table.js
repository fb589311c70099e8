// What the table view shortens, and what it takes for a time.
import { fit, timeIn } from "../../src/api/console/web/model/columns.js";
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
  for (const [text, column] of [["2026-03-01T08:15:30", "health"], ["2026-13-01T08:15:30Z", "health"], ["2147483648", "quota"], ["30", "time"]]) {
    equal(`${column} ${text}`, timeIn(text, column), NaN);
  }
});
