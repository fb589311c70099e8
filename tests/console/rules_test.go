// This test checks that Changes lists the changes of limits and revocations.

package console

import "testing"

func TestRuleChanges(t *testing.T) {
	m := startAudited(t)
	turnOn(m)
	role := func(method, name string) { m.call("/v3/auth/role/"+method, object{"name": name, "role": name}) }
	m.token = m.call("/v3/auth/authenticate", object{"name": "root", "password": "root"})["token"].(string)
	role("add", "space-limit:/jobs/=100000000")
	m.change("put", "/jobs/a")
	role("add", "space-limit:/jobs/=200000000")
	role("delete", "space-limit:/jobs/=100000000")
	role("add", "space-limit:/<b>/=1000000:each")
	role("delete", "space-limit:/<b>/=1000000:each")
	role("add", "client-cert:agent7:0:1:2:user")
	role("add", "revoked-client:agent7:17")
	role("add", "reader")

	u := visit(t, m, "#/changes")
	u.expected = []string{"401 (Unauthorized)", "400 (Bad Request)"}
	login(u, "root", "root")
	author := timeCell + "root" + addressCell
	rule := "–" + author
	jobs := []string{rule + " limit replaced /jobs/ 100 MB now 200 MB", rule + " limit set /jobs/ 200 MB",
		"2" + author + " put /jobs/a", rule + " limit set /jobs/ 100 MB"}
	u.seeRows("a.recent", append([]string{rule + " certificates revoked user agent7",
		rule + " limit removed each folder under '/<b>/' 1 MB", rule + " limit set each folder under '/<b>/' 1 MB"}, jobs...)...)
	shoot(u, "-all")
	u.to("#/changes?in=/jobs/")
	u.seeRows("a.recent", jobs...)
}
