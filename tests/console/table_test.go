package console

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// Services register what they can do: a row each, sorted by what is in their values, as
// it changes.
func TestTable(t *testing.T) {
	m := shared(t)
	for i := 0; i < 120; i += 40 {
		puts := []object{}
		for j := i; j < i+40; j++ {
			for key, value := range map[string]string{
				"metadata": fmt.Sprintf(`{"dc_title":"Service %d","dc_description":"It does, and more","size":1234567890123456789%d}`, j, j%10),
				"version":  fmt.Sprintf("1.%d.0", 200-j),
				"type":     []string{"service", "pattern"}[j%2],
			} {
				puts = append(puts, object{"request_put": object{"key": encode(fmt.Sprintf("/table/ns%03d/%s", j, key)), "value": encode(value)}})
			}
		}
		m.call("/v3/kv/txn", object{"success": puts})
	}
	m.put("/table/alone", `{"dc_title":"no folder"}`)
	u := visit(t, m, "#/keys?in=/table/")
	u.see("121 rows")
	u.click("Table view")
	u.see("121 rows")
	u.see("Service 3")
	u.see("12345678901234567893")
	u.click("version")
	first := `document.querySelector("#row-0").innerText.replace(/\s+/g, " ")`
	u.until(first + `.includes("ns119/ ")`)
	u.click("version ↑")
	u.until(first + `.includes("ns000/ ")`)
	m.put("/table/ns077/version", "7.0.0")
	u.until(first + `.includes("ns077/ ") && ` + first + `.includes("7.0.0")`)
	m.call("/v3/kv/deleterange", object{"key": encode("/table/ns077/"), "range_end": encode("/table/ns0770")})
	u.see("120 rows")
	u.click("Columns…")
	u.click("type")
	u.click("Apply")
	u.until(`![...document.querySelectorAll(".heads a")].some((one) => one.textContent === "type")`)
	// The same view by its URL alone.
	place := ""
	u.must(u.tab.Do("location.hash", &place))
	u.open(place)
	u.until(first + `.includes("ns000/ ") && !` + first + `.includes("service")`)
	u.click("css:#row-0")
	u.see("3 keys")
}

// At 1280 px, the registry's names, titles, heartbeats, types and versions are whole and on the screen.
func TestTableAtAGlance(t *testing.T) {
	m := start(t)
	register := func(name, title, ttl string) {
		prefix := "/chora/capabilities/" + name + "/"
		m.put(prefix+"metadata", fmt.Sprintf(`{"dc_identifier":%q,"dc_title":%q,"dc_description":%q}`, name, title, strings.Repeat("It does this. ", 9)))
		m.put(prefix+"type", `"service"`)
		m.put(prefix+"version", `"12.10.3"`)
		m.put(prefix+"dependencies", `["chora.auth.api_gateway","chora.mail.event_stream"]`)
		heartbeat := time.Now().Add(-3 * time.Hour).Format(`"2006-01-02T15:04:05.000000Z07:00"`)
		m.call("/v3/kv/put", object{"key": encode(prefix + "health"), "value": encode(heartbeat), "lease": m.call("/v3/lease/grant", object{"TTL": ttl})["ID"]})
	}
	register("chora.billing.invoice_export", "Invoice export for accounting", "7170")
	register("chora.devex.documentation_framework", "Documentation framework", "7170")
	u := visit(t, m, "#/table?in=/chora/capabilities/")
	u.until(`/^…billing.invoice_export\/ 3h 0m ago 1h 5\dm left \[.*\] Invoice export for accounting It does .* service 12.10.3$/
		.test(document.querySelector("#row-0").innerText.replace(/\s+/g, " "))`)
	u.see("Name chora.…")
	u.until(`[...document.querySelectorAll(".item .cut")].every((one) => one.getBoundingClientRect().right < innerWidth &&
		(one.scrollWidth <= one.clientWidth || /^(\[|It does)/.test(one.innerText)))`)
	u.to("#/keys?in=/chora/capabilities/chora.billing.invoice_export/")
	u.until(`/1h 5\dm left/.test(document.querySelector(".listing").innerText)`)
}

// The page asks only for the leases of the rows that it draws, however many it has loaded.
func TestTableBoundsLeaseLookups(t *testing.T) {
	m := start(t)
	puts := []object{}
	for i := range 120 {
		lease := m.call("/v3/lease/grant", object{"TTL": "7170"})["ID"]
		puts = append(puts, object{"request_put": object{"key": encode(fmt.Sprintf("/leased/%03d", i)), "lease": lease}})
	}
	m.call("/v3/kv/txn", object{"success": puts})
	u := visit(t, m, "#/keys?in=/leased/none")
	u.must(u.tab.Do(`{
		const real = fetch;
		window.asked = new Set();
		window.fetch = (path, request) => (path.endsWith("timetolive") && asked.add(request.body), real(path, request));
	}`, nil))
	u.to("#/table?in=/leased/")
	u.see("120 rows")
	u.until(`[...document.querySelectorAll(".item")].every((row) => row.innerText.includes("m left"))`)
	u.until(`asked.size === document.querySelectorAll(".item").length && asked.size < 60`)
}

// A lease that the page cannot look up in time may have been renewed, so it is not shown as ending.
func TestTableSlowLeaseLookup(t *testing.T) {
	m := shared(t)
	m.call("/v3/kv/put", object{"key": encode("/slowlease/a"), "lease": m.call("/v3/lease/grant", object{"TTL": "7170"})["ID"]})
	u := visit(t, m, "#/keys?in=/slowlease/none")
	u.must(u.tab.Do(`{
		const real = fetch;
		window.lookups = 0;
		window.fetch = (path, request) => (!path.endsWith("timetolive") ? real(path, request)
			: lookups++ ? new Promise(() => {}) : Promise.resolve(new Response('{"TTL": "1"}')));
	}`, nil))
	u.to("#/table?in=/slowlease/")
	u.until(`lookups === 2 && document.querySelector("#row-0").innerText.includes("leased")`)
}

// Ages and lease times do not depend on the browser's clock.
func TestTableWrongClock(t *testing.T) {
	m := shared(t)
	m.call("/v3/kv/put", object{"key": encode("/wrongclock/a"), "value": encode(time.Now().Add(-210 * time.Minute).Format(time.RFC3339)),
		"lease": m.call("/v3/lease/grant", object{"TTL": "7170"})["ID"]})
	u := visit(t, m, "#/table?in=/wrongclock/")
	u.see("m left")
	u.must(u.tab.Do(`{ const real = Date.now; Date.now = () => real() - 86400000; }`, nil))
	u.to("#/table?in=/wrongclock/&sort=-")
	u.see("↓")
	u.until(`/3h 3\dm ago\s+1h 5\dm left/.test(document.querySelector("#row-0").innerText)`)
}

// If the page has the width, a heading shows the whole start that its cells omit.
func TestTableSharedStart(t *testing.T) {
	m := shared(t)
	for _, n := range []string{"1", "2"} {
		m.put("/sharedstart/com.example.platform.web"+n+"/url", "https://registry.example/api/v1/"+n)
	}
	u := visit(t, m, "#/table?in=/sharedstart/")
	u.see("url https://registry.example/api/v1/…")
	u.until(`[...document.querySelectorAll(".heads .cut")].every((one) => one.scrollWidth <= one.clientWidth)`)
}
