package console

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"testing"
	"time"

	"chorad.tests/console/browser"
)

// The page's own logic, in a browser without a page.
func TestModel(t *testing.T) {
	t.Parallel()
	esbuild := exec.Command("esbuild", "model.js", "--bundle", "--format=iife", "--target=es2022", "--log-level=warning")
	esbuild.Env = append(os.Environ(), "NODE_PATH=/usr/share/nodejs:/usr/lib/nodejs")
	esbuild.Stderr = os.Stderr
	script, err := esbuild.Output()
	if err != nil {
		t.Fatal(err)
	}
	tab, err := browser.Open(chromium, browser.Options{Width: 800, Height: 600})
	if err != nil {
		t.Fatal(err)
	}
	defer tab.Close()
	var wrong []string
	began := time.Now()
	if err := tab.Do(string(script)+"\n;checked", &wrong); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(began); timing() && took > 15*time.Second {
		t.Errorf("the checks took %v", took)
	}
	for _, one := range wrong {
		t.Error(one)
	}
}

// What a browser has to load before the keys are there stays small.
func TestFirstLoad(t *testing.T) {
	m := shared(t)
	u := visit(t, m, "")
	u.see("all keys")
	var loaded []string
	u.must(u.tab.Do(`performance.getEntriesByType("resource").map((one) => one.name).filter((name) => /\.(js|css)$/.test(name))`, &loaded))
	total := 0
	for _, url := range append(loaded, m.console+"/") {
		total += packed(t, url)
	}
	t.Logf("%d bytes in %d files", total, len(loaded)+1)
	if len(loaded) < 2 || total > 60<<10 {
		t.Errorf("the first load is %d bytes: %v", total, loaded)
	}
}

// packed gives a file's size by gzip.
func packed(t *testing.T, url string) int {
	t.Helper()
	answer, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	count := counter(0)
	writer, _ := gzip.NewWriterLevel(&count, gzip.BestCompression)
	if _, err := io.Copy(writer, answer.Body); err != nil {
		t.Fatal(err)
	}
	writer.Close()
	return int(count)
}

type counter int

func (c *counter) Write(bytes []byte) (int, error) {
	*c += counter(len(bytes))
	return len(bytes), nil
}

// On a phone one thing is shown at a time, and nothing is wider than the screen.
func TestNarrow(t *testing.T) {
	m := shared(t)
	m.put("/narrow/a-key-whose-name-goes-on-and-on-and-on-for-long", `{"a":1}`)
	u := visit(t, m, "#/keys?in=/narrow/")
	u.must(u.tab.Look(browser.Options{Width: 375, Height: 700}))
	u.click("css:.item")
	u.see(`"a": 1`)
	for _, place := range []string{"keys?in=/narrow/", "search?any=a", "changes?from=1", "leases", "access", "cluster", "query"} {
		u.must(u.tab.Do(`location.hash = "#/`+place+`"`, nil))
		u.until(`document.querySelector("nav [aria-current]").hash.startsWith("#/` + regexp.MustCompile(`\?.*`).ReplaceAllString(place, "") + `")`)
		wide := ""
		u.must(u.tab.Do(`document.documentElement.scrollWidth > innerWidth ? location.hash : ""`, &wide))
		if wide != "" {
			t.Errorf("%s is wider than the screen", wide)
		}
	}
	// 1280 x 800 at 200 %.
	u.must(u.tab.Look(browser.Options{Width: 640, Height: 400}))
	u.to("#/keys?in=/narrow/")
	u.click("css:.item")
	u.see(`"a": 1`)
	u.click("Edit")
	u.until(`document.querySelector(".CodeMirror")`)
	u.click("Review")
}

// Long values: the first piece is drawn, the rest when it is asked for.
func TestLongValue(t *testing.T) {
	m := shared(t)
	rows := make([]string, 20000)
	for i := range rows {
		rows[i] = "a row of text"
	}
	text, _ := json.Marshal(rows)
	m.put("/value/long", string(text))
	u := visit(t, m, "#/keys?in=/value/&key=/value/long")
	u.see("Showing the first 262 kB of 320 kB")
	u.click("Edit")
	u.until(`document.querySelector(".CodeMirror")`)
}

// At 390 px, search results, a lease's keys and the permission check can be read without scrolling sideways.
func TestNarrowIsReadable(t *testing.T) {
	m := start(t)
	const key = "/chora/capabilities/chora.billing.invoice_export/metadata"
	m.call("/v3/kv/put", object{"key": encode(key), "lease": m.call("/v3/lease/grant", object{"TTL": "600"})["ID"],
		"value": encode(`{"dc_description": "Exports the invoices of one month for accounting as PDF"}`)})
	turnOn(m)
	u := visit(t, m, "#/search?v=PDF")
	u.expected = []string{"401 (Unauthorized)", "400 (Bad Request)"}
	u.must(u.tab.Look(browser.Options{Width: 390, Height: 800}))
	login(u, "root", "root")
	whole := func(selector string, minWidth int) {
		t.Helper()
		u.until(fmt.Sprintf(`[document.querySelector(%q)].every((one) => one.scrollWidth <= one.clientWidth + 1 &&
			one.getBoundingClientRect().right <= innerWidth && one.getBoundingClientRect().width >= %d)`, selector, minWidth))
	}
	whole(".hit .name .cut", 300)
	whole(".hit .preview", 300)
	u.to("#/leases")
	whole("td.wrap", 300)
	u.to("#/access")
	whole(".may input", 120)
}
