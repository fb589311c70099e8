package console

import (
	"fmt"
	"strings"
	"testing"
)

// The Cluster page ranks clients and prefixes by the selected column, and shows keys as text.
func TestLoad(t *testing.T) {
	m := start(t)
	for i := range 60 {
		m.put(fmt.Sprint("/registry/pods/default/web-", i), "ready")
	}
	m.put("/<img src=x>/\xff/value", strings.Repeat("v", 200_000))
	m.put("session:17", "open")
	first := func(table, text string) string {
		return fmt.Sprintf(`document.querySelector(".load [aria-label='%s'] td")?.innerText === %q`, table, text)
	}

	u := visit(t, m, "#/cluster")
	u.see("Load on this member")
	u.until(first("Client", "127.0.0.1"))
	u.until(first("Key prefix", "/registry/pods/"))
	u.click("css:.load th:nth-child(3) button")
	u.until(first("Key prefix", `/<img src=x>/\xff/`))
	u.until(`location.hash.includes("load=bytes") && document.querySelector(".load [aria-sort]").innerText === "Bytes/s"`)
	u.must(u.tab.Do(`document.querySelector(".load").scrollIntoView()`, nil))
}

// With authentication, root sees the users' names.
func TestLoadByUser(t *testing.T) {
	m := start(t)
	turnOn(m)
	u := visit(t, m, "#/cluster?load=time")
	u.expected = []string{"400 (Bad Request)"} // requests before the login
	login(u, "root", "root")
	u.until(`document.querySelector(".load [aria-sort]")?.innerText === "Time/s"`)
	u.until(`document.querySelector(".load").innerText.includes("user root")`)
}
