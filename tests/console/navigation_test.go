package console

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"chorad.tests/console/browser"
)

// registry writes n folders with long names under prefix, and returns the last folder.
func (m *member) registry(prefix string, n int) string {
	m.t.Helper()
	m.flood(prefix+"chora.billing.invoice_export_%03d/metadata", `{"a":{"b":1},"c":[1]}`, 0, n)
	return fmt.Sprintf("%schora.billing.invoice_export_%03d/", prefix, n-1)
}

// The first screen names the product, shows the health, and opens at the first folder with a choice.
func TestFirstScreen(t *testing.T) {
	m := start(t)
	m.put("/chora/agents/a", "1")
	m.put("/chora/config/deep/deeper/deepest/key", "1")
	u := visit(t, m, "")
	u.until(`/chorad\s+m1\s+1 of 1 healthy/.test(document.querySelector(".top").innerText)`)
	u.until(`[...document.querySelectorAll(".item .name")].map((name) => name.textContent).join() === "agents/,config/"`)
	u.click("Expand /chora/config/")
	u.until(`document.querySelector(".tree a[title='/chora/config/deep/deeper/deepest/']")`)

	// The skipped folders remain reachable.
	u.click("css:.tree a[title='all keys']")
	u.until(`location.hash === "#/keys" && document.querySelector(".item .name")?.textContent === "/"`)
	for _, label := range []string{"Table view", "Import…", "Export"} {
		u.until(`[...document.querySelectorAll(".listing :is(a, button)")].some((one) => one.offsetWidth && one.textContent === ` + browser.Quote(label) + `)`)
	}
}

// A prefix without a match offers a search, which finds the key elsewhere.
func TestNoMatchOffersSearch(t *testing.T) {
	m := shared(t)
	m.put("/nomatch/deep/größe&co/key", "1")
	u := visit(t, m, "#/keys?in=/nomatch/")
	u.write("Go to a key or folder", "/nomatch/größe&co")
	u.press(kb.Enter)
	u.see("No keys with prefix")
	u.click(`Search all keys and values for "größe&co"`)
	u.see("1 found")
	u.see("/nomatch/deep/größe&co/key")
	u.to("#/keys?key=/nomatch/größe")
	u.until(`document.title.startsWith("größe · Keys")`)
}

// The tree fits long names, scrolls to the open folder, and keeps the width that the user sets.
func TestTreeLayout(t *testing.T) {
	m := start(t, "--max-txn-ops", "1000")
	last := m.registry("/r/", 520) // more folders than the tree loads
	u := visit(t, m, "#/keys?in="+last)
	u.until(`(() => {
		const link = document.querySelector(".tree [aria-selected=true] a");
		const box = link?.getBoundingClientRect();
		return box && link.title === "` + last + `" && document.elementFromPoint(box.left + 4, box.top + 4) === link;
	})()`)
	const truncated = `[...document.querySelectorAll(".tree a")].some((link) => link.scrollWidth > link.clientWidth)`
	const width = `document.querySelector(".sidebar").offsetWidth`
	u.until("!" + truncated)

	var x, left float64
	u.must(u.tab.Do(`document.querySelector(".resizer").getBoundingClientRect().left + 3`, &x))
	u.must(u.tab.Do(`document.querySelector(".sidebar").getBoundingClientRect().left`, &left))
	u.must(u.tab.Run(patience,
		chromedp.MouseEvent(input.MousePressed, x, 300, chromedp.ButtonLeft, chromedp.ClickCount(1)),
		chromedp.MouseEvent(input.MouseMoved, left+200, 300, chromedp.ButtonLeft),
		chromedp.MouseEvent(input.MouseReleased, left+200, 300, chromedp.ButtonLeft, chromedp.ClickCount(1))))
	u.until(width + " === 200 && " + truncated)
	u.open("#/keys?in=" + last)
	u.until(width + " === 200")
	u.must(u.tab.Do(`document.querySelector(".resizer").focus()`, nil))
	u.press(kb.ArrowRight)
	u.until(width + " === 224")
	u.press(kb.Enter)
	u.until(width + " > 240 && !" + truncated)
}

// tabTo presses Tab until the focused control has the given text, at most limit times.
func (u *user) tabTo(text string, limit int) {
	u.t.Helper()
	var visited []string
	for range limit {
		u.press(kb.Tab)
		focused := ""
		u.must(u.tab.Do(`document.activeElement.textContent.trim().slice(0, 60)`, &focused))
		if focused == text {
			return
		}
		visited = append(visited, focused)
	}
	u.t.Fatalf("%d Tab presses do not reach %q: %q", limit, text, visited)
}

// distinctButtons fails the test if two visible buttons have the same accessible name.
func (u *user) distinctButtons() {
	u.t.Helper()
	var repeated []string
	u.must(u.tab.Do(`[...document.querySelectorAll("button")].filter((button) => button.offsetWidth)
		.map((button) => button.ariaLabel ?? button.textContent.trim()).filter((name, i, all) => all.indexOf(name) !== i)`, &repeated))
	if len(repeated) > 0 {
		u.t.Errorf("repeated button names: %.300s", strings.Join(repeated, ", "))
	}
}

// Long lists are one tab stop each, the arrow keys move within them, and buttons have distinct names.
func TestKeyboardReach(t *testing.T) {
	m := start(t, "--max-txn-ops", "1000")
	last := m.registry("/r/", 206)
	place := "#/keys?in=" + last + "&key=" + last + "metadata"
	u := visit(t, m, place)
	u.until(`document.querySelectorAll(".tree a").length > 206 && document.querySelector(".code")`)
	u.distinctButtons()
	u.tabTo("Edit", 30)

	u.open(place)
	u.until(`document.querySelectorAll(".tree a").length > 206 && document.querySelector(".code")`)
	u.tabTo("Skip to content", 1)
	u.press(kb.Enter)
	u.until(`document.activeElement.textContent === "Edit"`)

	u.must(u.tab.Do(`document.querySelector(".tree [tabindex='0']").focus()`, nil))
	focused := func(title string) {
		t.Helper()
		u.until(`document.activeElement.title === "` + title + `" && document.activeElement.tabIndex === 0 &&
			document.querySelectorAll(".tree [tabindex='0']").length === 1`)
	}
	focused(last)
	u.press(kb.ArrowUp)
	focused(strings.Replace(last, "205", "204", 1))
	u.press(kb.ArrowLeft)
	focused("/r/")
	u.press(kb.ArrowLeft)
	u.until(`document.querySelectorAll(".tree a").length === 3`)
	u.press(kb.Home)
	focused("all keys")

	u.to("#/changes?from=1")
	u.until(`document.querySelectorAll(".changed").length > 100 && document.querySelectorAll(".changed[tabindex='0']").length === 1`)
	u.must(u.tab.Do(`document.querySelector(".changed").focus()`, nil))
	u.press(kb.ArrowDown)
	u.until(`document.activeElement.matches(".changed:nth-child(2)[aria-selected=true]")`)

	for _, name := range []string{"a", "b"} {
		m.call("/v3/lease/grant", object{"TTL": "600"})
		m.call("/v3/auth/role/add", object{"name": name})
		m.call("/v3/auth/role/grant", object{"name": name, "perm": object{"key": encode("/r/")}})
		m.call("/v3/auth/user/add", object{"name": name, "options": object{"no_password": true}})
	}
	for page, rows := range map[string]int{"leases": 2, "access": 6} {
		u.to("#/" + page)
		u.until(fmt.Sprintf(`document.querySelectorAll("tbody tr").length === %d`, rows))
		u.distinctButtons()
	}
}
