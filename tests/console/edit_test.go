package console

import (
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
)

// A value of JSON is found by its folders, changed, reviewed and saved.
func TestEdit(t *testing.T) {
	m := shared(t)
	m.put("/edit/web/config", `{"port":80,"host":"a"}`)
	u := visit(t, m, "")
	u.click("/")
	u.click("edit/")
	u.click("web/")
	u.click("css:.item[href$=config]")
	u.see(`"host": "a"`)
	u.click("Edit")
	u.edit(`{"port":8080,"host":"a"}`)
	u.press("s", input.ModifierCtrl)
	u.see(`"port": 8080`)
	u.click("Save")
	u.see("Saved as revision")
	if value, _ := m.get("/edit/web/config"); value != `{"port":8080,"host":"a"}` {
		t.Errorf("the value is %s", value)
	}
	u.until(`document.querySelector(".body")?.innerText.includes("8080") && !document.querySelector(".CodeMirror")`)
	u.click("Undo")
	u.until(`!document.querySelector(".body").innerText.includes("8080")`)
	if value, _ := m.get("/edit/web/config"); value != `{"port":80,"host":"a"}` {
		t.Errorf("after undoing the value is %s", value)
	}
}

// Two who change a key at a time: nothing is overwritten, other lines are joined.
func TestConflict(t *testing.T) {
	m := shared(t)
	m.put("/conflict/list", "one\ntwo\nthree\nfour\nfive\n")
	u := visit(t, m, "#/keys?in=/conflict/&key=/conflict/list&edit=1")
	u.edit("ONE\ntwo\nthree\nfour\nfive, mine\n")
	m.put("/conflict/list", "one\ntwo\nTHREE\nfour\nfive, theirs\n")
	u.click("Review")
	u.click("Save")
	u.see("Another client changed this key")
	if value, _ := m.get("/conflict/list"); !strings.Contains(value, "theirs") {
		t.Errorf("overwritten by %q", value)
	}
	u.click("Both")
	u.click("Use merged value")
	u.click("Save")
	u.see("Saved as revision")
	if value, _ := m.get("/conflict/list"); value != "ONE\ntwo\nTHREE\nfour\nfive, theirs\nfive, mine\n" {
		t.Errorf("merged to %q", value)
	}
}

// A key that exists isn't created anew, and a draft outlives the page.
func TestCreate(t *testing.T) {
	m := shared(t)
	m.put("/create/taken", "first")
	u := visit(t, m, "#/keys?in=/create/")
	u.click("New key")
	u.write("Key", "/create/taken")
	u.edit("second")
	u.open("#/keys?in=/create/&create=/create/")
	u.see("Unsaved draft restored")
	u.click("Review")
	u.click("Save")
	u.see("This key already exists")
	u.click("Back")
	u.write("Key", "/create/free")
	u.click("Review")
	u.click("Save")
	u.see("Created at revision")
	for key, wanted := range map[string]string{"/create/taken": "first", "/create/free": "second"} {
		if value, _ := m.get(key); value != wanted {
			t.Errorf("%s is %q", key, value)
		}
	}
}

// startRename opens the dialog for the key that is shown, and types the new name.
func (u *user) startRename(name string) {
	u.t.Helper()
	u.until(`document.querySelector(".facts")`)
	u.click("css:.value [aria-haspopup=menu]")
	u.click("Rename…")
	u.write("New name", name)
}

// Renaming a key that somebody writes meanwhile loses nothing.
func TestRename(t *testing.T) {
	m := shared(t)
	m.put("/rename/old", "1")
	m.put("/rename/taken", "there")
	u := visit(t, m, "#/keys?in=/rename/&key=/rename/old")
	u.startRename("/rename/taken")
	u.click("Rename")
	u.see("A key with this name already exists")
	u.write("New name", "/rename/new")
	m.put("/rename/old", "2")
	u.click("Rename")
	u.see("Another client changed this key")
	if value, _ := m.get("/rename/old"); value != "2" {
		t.Errorf("the old key is %q", value)
	}
	u.click("Cancel")
	u.until(`/Version\s+2/.test(document.querySelector(".facts").innerText)`)
	u.startRename("/rename/new")
	u.click("Rename")
	u.see("Renamed")
	_, old := m.get("/rename/old")
	if value, _ := m.get("/rename/new"); value != "2" || old {
		t.Errorf("the new key is %q, the old one is there: %v", value, old)
	}
}

// Many keys go by their prefix, once their number has been typed.
func TestDeletePrefix(t *testing.T) {
	m := shared(t)
	m.fill("/deleteprefix/old/", 150)
	m.put("/deleteprefix/older", "stays")
	u := visit(t, m, "#/keys?in=/deleteprefix/old/")
	u.see("150 keys")
	u.click("css:.listing [aria-haspopup=menu]")
	u.click("Delete this folder…")
	u.see("Type 150")
	u.until(`document.querySelector("dialog button.loss").disabled`)
	u.write("css:dialog input", "150")
	u.click("Delete")
	u.see("150 keys deleted")
	if left := m.count("/deleteprefix/ol"); left != "1" {
		t.Errorf("%s keys are left", left)
	}
}

// What isn't text is shown and changed as bytes, and comes back as it was.
func TestBinary(t *testing.T) {
	m := shared(t)
	key, value := "/bin/\xff\x00k", "\x00\x01\xfe\xffend"
	m.put(key, value)
	u := visit(t, m, "#/keys?in=/bin/")
	u.see(`\xff\x00k`)
	u.click("css:.item")
	u.see("00 01 fe ff 65 6e 64")
	u.click("Edit")
	u.edit("00 01 fe ff 45")
	u.click("Review")
	u.click("Save")
	u.see("Saved as revision")
	if now, _ := m.get(key); now != "\x00\x01\xfe\xffE" {
		t.Errorf("the value is %q", now)
	}
	m.put("/bin/lines", "a\r\nb\r\n")
	u.to("#/keys?in=/bin/&key=/bin/lines&edit=1")
	u.click("css:.CodeMirror-line")
	u.press("x")
	u.click("Review")
	u.click("Save")
	u.until(`!location.hash.includes("edit")`)
	if now, _ := m.get("/bin/lines"); strings.Replace(now, "x", "", 1) != "a\r\nb\r\n" || len(now) != 7 {
		t.Errorf("the lines are %q", now)
	}
}

// What looks like HTML stays text, wherever it is drawn.
func TestMarkup(t *testing.T) {
	m := shared(t)
	bad := `<img src=x onerror="document.title='run'"><script>document.title='run'`
	m.put("/html/"+bad, bad)
	u := visit(t, m, "#/keys?in=/html/")
	u.click("css:.item")
	u.until(`document.querySelector(".value .text").textContent.startsWith("<img src=x")`)
	u.click("Edit")
	u.until(`document.querySelector(".CodeMirror-line").textContent.startsWith("<img src=x")`)
	u.to("#/search?any=onerror")
	u.see("1 found")
	u.until(`document.title !== "run" && !document.querySelector("main img, main script")`)
}
