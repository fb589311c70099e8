// How the Access page reads the records in role names, and when it warns about a certificate.
import { applications, certificateState } from "../../src/api/console/web/model/applications.js";
import { hostOf, recordOf } from "../../src/api/console/web/model/records.js";
import { equal, test } from "./check.js";

const DAY = 86400;

test(() => {
  const app = (records, grants = []) => applications({ users: [{ name: "a:1", roles: [], grants }], records })[0];
  const state = (now, ...records) => certificateState(app(records), now * 1000);
  const issued = (number, days) => `client-cert:a:1:${number}:0:${days * DAY}:user:77`;

  equal("no record", state(0, "client-cert:a:1:0:100:user", "revoked-client:a:1"), "none");
  equal("30 days left", state(335 * DAY, issued(0, 365)), "valid");
  equal("less than 30 days left", state(335 * DAY + 1, issued(0, 365)), "expiring");
  equal("a third left", state(6 * DAY, issued(0, 9)), "valid");
  equal("less than a third left", state(6 * DAY + 1, issued(0, 9)), "expiring");
  equal("expired", state(9 * DAY + 1, issued(0, 9)), "expired");
  equal("the revocation's own number", state(0, issued(2, 9), "revoked-client:a:1:2"), "valid");
  equal("the highest revocation", state(0, issued(9, 9), "revoked-client:a:1:10", "revoked-client:a:1:2"), "revoked");
  equal("numbers above 2^53", state(0, issued("9007199254740992", 9), "revoked-client:a:1:9007199254740993"), "revoked");
  const seenBy = (member, ...records) => certificateState(app(records), 0, member);
  equal("revoked before a restore", seenBy({ restored: 6 }, issued(0, 9), "revoked-client:a:1:5"), "unknown");
  equal("revoked after a restore", seenBy({ restored: 6 }, issued(0, 9), "revoked-client:a:1:7"), "revoked");
  equal("another CA", seenBy({ client_cas: [5] }, issued(0, 9)), "untrusted");
  equal("a trusted CA", seenBy({ client_cas: [5, 77] }, issued(0, 9)), "valid");
  equal("the highest number, then the latest expiry",
    app([issued(10, 1), issued(10, 3), issued(10, 2), issued(9, 365)]).certificate.until, 3 * DAY * 1000);

  const grants = ["READ", "WRITE"].map((type) => ({ type, key: "/a/", end: "/a0" }));
  equal("one range from two roles", app([], grants).grants, [{ type: "READWRITE", key: "/a/", end: "/a0" }]);

  for (const role of ["revoked-client:a", "revoked-client:a:x", "client-cert:a:1:2:3:other", "space-limit:/a/", "my-revoked-peer:a"]) {
    equal(`${role} is an ordinary role`, recordOf(role), undefined);
  }
  equal("hosts", ["member:m1:27a9", "member:m1", "member:m1:xyz", "member:a:b:1"].map(hostOf), ["m1", undefined, undefined, undefined]);
});
