//go:build screenshots

package console

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"chorad.tests/console/browser"
)

const capability = "/chora/capabilities/chora.billing.invoice_export/"

func metadata(name, title, description string) string {
	return fmt.Sprintf(`{"dc_identifier": %q, "dc_title": %q, "dc_description": %q}`, name, title, description)
}

// fillRegistry writes a capability registry, then changes it. It returns the revision before the changes.
func fillRegistry(m *member) string {
	for i, area := range []string{"auth", "billing", "catalog", "devex", "fraud", "geo", "ledger", "mail",
		"media", "orders", "pricing", "search", "shipping", "support", "tax", "users"} {
		for j, job := range []string{"api_gateway", "event_stream", "invoice_export", "report_builder"} {
			name := "chora." + area + "." + job
			prefix := "/chora/capabilities/" + name + "/"
			title := strings.ToUpper(area[:1]) + area[1:] + " " + strings.ReplaceAll(job, "_", " ")
			heartbeat := time.Now().Add(time.Duration(-3*i-j) * time.Second).UTC().Format(`"2006-01-02T15:04:05.000000Z"`)
			m.put(prefix+"metadata", metadata(name, title, "Provides the "+title+" to agents, and responds within 20 ms."))
			m.put(prefix+"version", fmt.Sprintf(`"%d.%d.0"`, i+1, j))
			m.put(prefix+"dependencies", `["chora.auth.api_gateway"]`)
			if (i+j)%5 == 4 {
				m.put(prefix+"type", `"pattern"`)
				continue
			}
			m.put(prefix+"type", `"service"`)
			lease := m.call("/v3/lease/grant", object{"TTL": fmt.Sprint(600 + 60*j)})["ID"]
			m.call("/v3/kv/put", object{"key": encode(prefix + "health"), "value": encode(heartbeat), "lease": lease})
		}
		m.put("/chora/agents/"+area+"-1", `{"state": "ready"}`)
	}
	m.put("/chora/config/log_level", `"info"`)
	before := m.call("/v3/kv/range", object{"key": encode("x")})["header"].(object)["revision"].(string)
	m.put(capability+"metadata", metadata("chora.billing.invoice_export", "Invoice export", "Exports invoices as CSV or PDF."))
	m.put(capability+"version", `"2.3.0"`)
	m.put("/chora/agents/billing-2", `{"state": "starting"}`)
	m.call("/v3/kv/deleterange", object{"key": encode("/chora/agents/geo-1")})
	lease := m.call("/v3/lease/grant", object{"TTL": "3"})["ID"]
	for _, name := range []string{"auth.event_stream", "devex.invoice_export", "tax.event_stream"} {
		m.call("/v3/kv/put", object{"key": encode("/chora/capabilities/chora." + name + "/health"), "lease": lease})
	}
	for m.count("/chora/capabilities/chora.auth.event_stream/h") != "" {
		time.Sleep(100 * time.Millisecond)
	}
	return before
}

// TestScreenshots saves pictures of every page, 1280 and 390 px wide. The manual uses four of them, in docs/img:
//
//	SHOTS=/some/folder tests/console/run -tags screenshots -run TestScreenshots
func TestScreenshots(t *testing.T) {
	members := auditedCluster(t)
	m := members[0]
	before := fillRegistry(m)
	u := visit(t, m, "")
	u.expected = append([]string{"401 (Unauthorized)"}, shaken...)
	top := "frame" // the class of the element to scroll to, if the page has it
	save := func(name, text string) {
		t.Helper()
		u.see(text)
		for _, size := range []struct {
			suffix string
			width  int64
		}{{"", usual.Width}, {"-390", 390}} {
			u.must(u.tab.Look(browser.Options{Width: size.width, Height: usual.Height}))
			time.Sleep(time.Second) // counts and charts arrive after the text
			u.must(u.tab.Do(`document.querySelector(".`+top+`")?.scrollIntoView()`, nil))
			u.must(u.tab.Shoot(filepath.Join(os.Getenv("SHOTS"), "console-"+name+size.suffix+".png")))
		}
		u.must(u.tab.Look(usual))
	}
	key := "#/keys?in=" + capability + "&key=" + capability + "metadata"
	for _, page := range []struct{ name, place, text string }{
		{"first", "", "3 of 3 healthy"},
		{"keys", key, "dc_title"},
		{"edit", key + "&edit=1", "Review"},
		{"no-match", "#/keys?in=/chora/&starts=billing", "No keys"},
		{"table", "#/table?in=/chora/capabilities/", "64 rows"},
		{"history", "#/history?key=" + capability + "metadata", "CSV"},
		{"search", "#/search?any=invoice", "found"},
		{"changes", "#/changes?in=/chora/", "deleted"},
		{"comparison", "#/changes?in=/chora/&from=" + before + "&key=" + capability + "metadata", "CSV"},
		{"search-values", "#/search?v=within", "found"},
		{"leases", "#/leases", "Renew"},
		{"access-off", "#/access", "Authentication is disabled"},
	} {
		u.open(page.place)
		save(page.name, page.text)
	}
	u.to("#/changes?live=1&heartbeats=1")
	u.see("Waiting")
	time.Sleep(time.Second)
	m.call("/v3/kv/put", object{"key": encode(capability + "health"), "value": encode(time.Now().UTC().Format(`"2006-01-02T15:04:05Z"`)), "ignore_lease": true})
	m.put("/chora/agents/billing-2", `{"state": "ready"}`)
	m.put("/registry/pods/shop/web-7d4b9c6f5-x2x8k", file(t, "testdata/pod"))
	m.call("/v3/kv/deleterange", object{"key": encode("/chora/agents/mail-1")})
	save("live", "mail-1")
	u.to("#/keys?in=/registry/pods/shop/")
	save("pods", "Pod shop")
	u.click("css:.item")
	save("pod", "kind: Pod")
	u.click("How to see the other fields")
	save("pod-descriptors", "protoc")
	u.to("#/table?in=/registry/pods/shop/")
	save("pods-table", "1 row")
	u.to("#/keys")
	u.importFile("key, value\r\n/chora/config/owner, \xc9quipe de nuit\r\n/chora/config/log_level, debug\r\n")
	save("import", "Source prefix")
	u.click("Preview")
	save("import-preview", "Windows-1252")
	u.click("Cancel")
	u.to("#/query")
	u.typed("endpoint status --cluster", "is leader")
	u.write("Command", "del /chora/agents/ --prefix")
	u.press(kb.Escape)
	u.press(kb.Enter)
	save("query", "This command deletes")

	for i := range 400 { // traffic for the charts
		m.put(fmt.Sprint("/chora/agents/worker-", i%5), `{"state": "ready"}`)
		m.get(capability + "metadata")
		time.Sleep(time.Duration(10+i%100) * time.Millisecond)
	}
	u.to("#/cluster")
	save("cluster", "Old revisions")
	for _, top = range []string{"doctor", "charts", "load"} {
		save(top, "Old revisions")
	}
	top = "frame"
	u.to("#/keys?in=/chora/capabilities/")
	save("folders", "64 rows")
	u.to("#/keys?in=" + capability)
	save("list", "5 keys")

	m.call("/v3/auth/role/add", object{"name": "agent"})
	m.call("/v3/auth/role/grant", object{"name": "agent", "perm": object{"permType": "READWRITE", "key": encode("/chora/agents/"), "range_end": encode("/chora/agents0")}})
	m.call("/v3/auth/user/add", object{"name": "billing", "password": "billing"})
	m.call("/v3/auth/user/grant", object{"user": "billing", "role": "agent"})
	turnOn(m)
	u.open("#/access")
	save("login", "Authentication is required")
	login(u, "root", "root")
	u.click("Check")
	save("access", "Logged in as root")
	members[2].kill()
	u.to("#/cluster")
	save("degraded", "unreachable since")
	u.click("User")
	u.click("Log out")
	login(u, "billing", "billing")
	u.to("#/access")
	save("permissions", "Your permissions")
	u.to("#/keys?in=/chora/config/")
	save("forbidden", "No permission")
}
