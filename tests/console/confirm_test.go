package console

import (
	"testing"

	"github.com/chromedp/chromedp/kb"
)

// The Query page states how many keys a command deletes before it deletes any.
func TestDeleteConfirmationCountsKeys(t *testing.T) {
	m := shared(t)
	m.fill("/confirm/a/", 7)
	m.fill("/confirm/b/", 3)
	u := visit(t, m, "#/query")
	for _, one := range []struct{ command, warning string }{
		{"del /confirm/none --prefix", "This command deletes 0 keys."},
		{"del /confirm/b/000001", "This command deletes 1 key."},
		{"del /confirm/a/000005 /confirm/b/000002", "This command deletes 4 keys."},
		{`txn <<< $'\ndel /confirm/b/ --prefix\n\n'`, "This transaction deletes up to 3 existing keys."},
		{"del /confirm/a/ --prefix", "This command deletes 7 keys."},
	} {
		u.write("Command", one.command)
		u.press(kb.Escape)
		u.press(kb.Enter)
		u.see(one.warning)
	}
	if count := m.count("/confirm/"); count != "10" {
		t.Fatalf("%s of 10 keys remain before the confirmation", count)
	}
	u.press(kb.Enter)
	u.until(`document.querySelector(".entry:last-child pre")?.textContent.trim() === "7"`)
	if count := m.count("/confirm/"); count != "3" {
		t.Errorf("%s keys remain, want 3", count)
	}
}
