// These tests check the table view's filter, and its marks for services without a health key or at their limit.

package console

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
)

// registerMany writes n capabilities. Every third is a pattern, and the services in `down` have no health key.
func registerMany(m *member, n int, down map[int]bool) {
	lease := m.call("/v3/lease/grant", object{"TTL": "7170"})["ID"]
	for i := range n {
		name := fmt.Sprintf("chora.%s.worker_%03d", []string{"auth", "billing", "geo", "mail"}[i*4/n], i)
		put := func(key, value string, lease any) object {
			return object{"request_put": object{"key": encode("/chora/capabilities/" + name + "/" + key), "value": encode(value), "lease": lease}}
		}
		puts := []object{
			put("metadata", fmt.Sprintf(`{"dc_identifier": %q, "dc_title": "Job %d", "dc_description": "Runs for team%dx."}`, name, i, i), "0"),
			put("type", []string{`"service"`, `"service"`, `"pattern"`}[i%3], "0"),
			put("version", `"1.0.0"`, "0"),
			put("dependencies", `["chora.core.api_gateway"]`, "0"),
		}
		if i%3 != 2 && !down[i] {
			puts = append(puts, put("health", time.Now().UTC().Format(`"2006-01-02T15:04:05Z"`), lease))
		}
		m.call("/v3/kv/txn", object{"success": puts})
	}
}

// The count and the filter also cover the rows after the table's first page.
func TestTableServices(t *testing.T) {
	m := start(t)
	registerMany(m, 450, map[int]bool{1: true, 448: true})
	u := visit(t, m, "#/table?in=/chora/capabilities/")
	u.see("2 of 300 services without health")
	u.seeRows(".heads a:first-of-type", "health")
	u.seeRows("#row-0, #row-1, #row-2", `\S+000/ .*ago .* left \[.*`, `\S+001/ missing \[.*`, `\S+002/ \[.* pattern 1.0.0`)
	shoot(u, "-all")
	u.click("2 of 300 services without health")
	u.seeRows(".item", `\S+001/ missing .*`, `\S+448/ missing .*`)
	u.see("2 of 450 rows")
	m.change("deleterange", "/chora/capabilities/chora.auth.worker_003/health")
	m.change("put", "/chora/capabilities/chora.auth.worker_001/health")
	u.seeRows(".item", `\S+003/ missing .*`, `\S+448/ missing .*`)
	u.click("2 of 300 services without health")

	u.write("Filter rows", "MAIL. team449x")
	u.seeRows(".item", `\S+449/ .*`)
	place := ""
	u.must(u.tab.Do("location.hash", &place))
	u.open(place)
	u.see("1 of 450 rows")
	u.write("Filter rows", "dc_title")
	u.see("0 of 450 rows")
	u.press(kb.Backspace)
	u.until(`document.querySelector(".filter").value === "dc_titl"`)
}

// The column exists even if no service has a health key.
func TestTableAllServicesDown(t *testing.T) {
	m := start(t)
	registerMany(m, 3, map[int]bool{0: true, 1: true})
	u := visit(t, m, "#/table?in=/chora/capabilities/")
	u.see("2 of 2 services without health")
	u.seeRows(".item", `\S+ missing .*`, `\S+ missing .*`, `\S+ \[.*`)
}

// A health key that the user may not read is not shown as missing.
func TestTableHealthNotReadable(t *testing.T) {
	m := start(t)
	m.put("/services/a/type", "service")
	m.put("/services/a/health", "ok")
	addWriter(m, "alice", "/services/a/t/")
	m.token = m.call("/v3/auth/authenticate", object{"name": "root", "password": "root"})["token"].(string)
	m.call("/v3/auth/role/grant", object{"name": "writer", "perm": object{"key": encode("/services/a/type")}})
	u := visit(t, m, "#/table?in=/services/")
	u.expected = []string{"401 (Unauthorized)", "400 (Bad Request)"}
	login(u, "alice", "secret")
	u.seeRows(".item", "a/ service")
}

func TestTableMarksServiceAtItsLimit(t *testing.T) {
	m := start(t)
	registerMany(m, 3, nil)
	const full = "/chora/capabilities/chora.billing.worker_001/"
	m.call("/v3/kv/put", object{"key": encode(full + "log"), "value": encode(strings.Repeat("v", 10_400))})
	u := visit(t, m, "#/table?in=/chora/capabilities/")
	u.see("0 of 2 services without health")
	m.call("/v3/auth/role/add", object{"name": "space-limit:/chora/capabilities/=10000:each"})
	u.seeRows(".item:has(.refusing)", `\S+001/ refusing writes .*`)
	shoot(u, "-table")
	u.click("1 limit refusing writes")
	u.seeRows("table.limits tbody tr", full+" Refusing writes 11 kB 10 kB", "Each folder under /chora/capabilities/ 10 kB")
	u.see("1 lease")
	u.see("The prefix " + full + " uses 11 kB of its limit of 10 kB, and is refusing writes.")
	shoot(u, "-storage")
}
