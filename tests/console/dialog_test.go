package console

// Dialogs with input that comes faster than the page is drawn, and with actions that end late.

import (
	"syscall"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp/kb"
)

const revisionButton = "css:header.top button.wide[title=Revision]"

// enter presses Enter as one event, like a keyboard. With `press`, the page cannot cancel the character.
func (u *user) enter(held bool) {
	u.t.Helper()
	key := input.DispatchKeyEvent(input.KeyDown).WithKey("Enter").WithWindowsVirtualKeyCode(13).WithText("\r")
	u.must(u.tab.Run(patience, key.WithAutoRepeat(held)))
}

func (u *user) wantNumber(expression string, want int) {
	u.t.Helper()
	got := 0
	u.must(u.tab.Do(expression, &got))
	if got != want {
		u.t.Errorf("%s is %d instead of %d", expression, got, want)
	}
}

// A password manager types a password and Enter before the page has drawn its next frame.
func TestDialogAcceptsEnterBeforeRedraw(t *testing.T) {
	m := start(t, "--bcrypt-cost", "4")
	u := visit(t, m, "#/query")
	u.typed("user add bob", "")
	u.until(`document.querySelector("dialog[open] input")`)
	u.press(kb.Enter) // The dialog ignores Enter while the password is empty.
	// Mithril does not redraw after an event with this property.
	u.must(u.tab.Do(`addEventListener("input", (event) => { event.redraw = false; }, true)`, nil))
	u.write("Password", "secret")
	u.press(kb.Enter)
	u.see("User bob created")
	turnOn(m)
	m.call("/v3/auth/authenticate", object{"name": "bob", "password": "secret"})
}

// The next key press goes to the page, even if it comes before the next redraw.
func TestDialogClosesBeforeRedraw(t *testing.T) {
	u := visit(t, shared(t), "#/query")
	u.click("Range…")
	u.write("css:dialog input[aria-label=Key]", "/closed/")
	u.see("get /closed/")
	focused := ""
	// Mithril throttles redraws, so the first event defers the redraw for the second.
	u.must(u.tab.Do(`(() => {
		document.querySelector("dialog input").dispatchEvent(new Event("input"));
		document.querySelector("dialog button.main").click();
		return document.activeElement.ariaLabel ?? document.activeElement.innerText;
	})()`, &focused))
	if focused != "Command" {
		t.Errorf("the focus is on %q instead of the command", focused)
	}
}

func TestDialogIgnoresHeldEnter(t *testing.T) {
	m := start(t)
	m.call("/v3/auth/role/add", object{"name": "dev"})
	u := visit(t, m, "#/access")
	u.click("Delete: Role dev")
	u.until(`document.activeElement.matches("dialog button.loss")`)
	u.must(u.tab.Do(`window.submits = 0; addEventListener("submit", () => submits++, true)`, nil))
	u.enter(true)
	u.wantNumber("submits", 0)
	u.enter(false)
	u.wantNumber("submits", 1)
}

func TestDialogIsNotReopenedByItsEnter(t *testing.T) {
	u := visit(t, shared(t), "#/keys")
	u.click(revisionButton)
	u.write("css:dialog input", "1")
	u.must(u.tab.Do(`window.clicks = 0; addEventListener("click", () => clicks++, true)`, nil))
	u.enter(false)
	u.wantNumber("clicks", 0)
	u.until(`location.hash.includes("rev=1") && !document.querySelector("dialog[open]")`)
}

func TestDialogRenamesOnce(t *testing.T) {
	m := start(t)
	m.put("/old", "1")
	u := visit(t, m, "#/keys?in=/&key=/old")
	u.startRename("/new")
	u.must(u.tab.Do(`{
		const send = fetch;
		window.writes = 0;
		window.fetch = (path, options) => (path === "/v3/kv/txn" && writes++, send(path, options));
	}`, nil))
	u.must(m.process.Process.Signal(syscall.SIGSTOP))
	u.enter(false)
	u.enter(false)
	u.must(m.process.Process.Signal(syscall.SIGCONT))
	u.see("Renamed")
	u.wantNumber("writes", 1)
}

func TestDialogOutlivesAnEarlierSave(t *testing.T) {
	m := start(t)
	m.put("/a", "1")
	u := visit(t, m, "#/keys?in=/&key=/a&edit=1")
	u.edit("2")
	u.click("Review")
	u.until(`document.querySelector("dialog[open]")`)
	u.must(m.process.Process.Signal(syscall.SIGSTOP))
	u.click("Save")
	u.press(kb.Escape)
	u.click(revisionButton)
	u.write("css:dialog input", "2")
	u.must(m.process.Process.Signal(syscall.SIGCONT))
	u.until(`!location.hash.includes("edit=")`)
	u.until(`document.querySelector("dialog[open] input")?.value === "2"`)
}

// The user closes a dialog while its action runs, and opens another.
func TestDialogOutlivesAnEarlierAction(t *testing.T) {
	m := start(t)
	m.call("/v3/auth/role/add", object{"name": "taken"})
	u := visit(t, m, "#/access")
	u.expected = []string{"/v3/auth/role/add"}
	// The list of roles is drawn again after a success.
	for _, action := range []struct{ role, result string }{{"fresh", "fresh"}, {"taken", "already exists"}} {
		u.click("New role")
		u.write("Name", action.role)
		u.must(m.process.Process.Signal(syscall.SIGSTOP))
		u.press(kb.Enter)
		u.press(kb.Escape)
		u.click("New user")
		u.write("Name", "bob")
		u.must(m.process.Process.Signal(syscall.SIGCONT))
		u.see(action.result)
		u.until(`document.querySelector("dialog[open] input")?.value === "bob"`)
		u.click("Cancel")
	}
}
