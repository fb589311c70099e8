package console

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
)

// By keyboard alone to the end of a long folder, and into a key there.
func TestKeyboard(t *testing.T) {
	m := shared(t)
	m.fill("/long/", 450)
	u := visit(t, m, "#/keys?in=/long/")
	u.see("450 keys")
	u.press("j")
	u.press(kb.End)
	u.until(`document.querySelector("#row-449.cursor")`)
	u.press(kb.Enter)
	// The row shows that text, too, before there is anything to escape from.
	u.until(`document.querySelector(".value .text")?.textContent === "value 449"`)
	u.press(kb.Escape)
	u.until(`!document.querySelector(".value")`)
	u.press("g")
	u.press("c")
	u.see("Members")
	u.press("?")
	u.see("Keyboard shortcuts")
	u.press(kb.Escape)
	u.press("/")
	u.must(u.tab.Do(`document.activeElement.id`, nil))
	u.write("Go to a key or folder", "/long/000007")
	u.press(kb.Enter)
	u.see("value 7")
}

// What others write shows itself, marked; what they delete stays in sight, struck out.
func TestLive(t *testing.T) {
	m := shared(t)
	m.put("/live/a", "1")
	u := visit(t, m, "#/keys?in=/live/&key=/live/a")
	u.until(`document.querySelector(".facts")`)
	m.put("/live/a", "changed")
	m.put("/live/b", "2")
	u.until(`document.querySelector(".value .text").textContent === "changed"`)
	u.until(`document.querySelectorAll(".item").length === 2`)
	m.call("/v3/kv/deleterange", object{"key": encode("/live/b")})
	u.until(`document.querySelector(".item.gone")`)
	// Too much at a time comes summed up; the folder is complete all the same.
	m.fill("/live/many", 400)
	u.see("401 keys")
	// The key that is open is followed, though the sum doesn't name it.
	m.fill("/live/many", 200)
	m.put("/live/a", "in the crowd")
	m.fill("/live/many", 400)
	u.until(`document.querySelector(".value .text").textContent === "in the crowd"`)
	u.press(kb.Escape)
	u.to("#/changes?live=1&heartbeats=1&in=/live/")
	u.see("Waiting for changes")
	// The page does not show when its stream is open.
	await(t, "/live/c among the changes", func() (seen bool) {
		m.put("/live/c", "3")
		u.must(u.tab.Do(`document.body.innerText.includes("/live/c")`, &seen))
		return seen
	})
	m.fill("/live/more", 400)
	u.until(`[...document.querySelectorAll(".event b.warn")].length > 0`)
}

// A key comes with a lease, and goes with it, before one's eyes.
func TestLease(t *testing.T) {
	m := shared(t)
	u := visit(t, m, "#/keys?in=/lease/&key=/lease/health")
	u.see("This key does not exist")
	putWithLease := func(ttl string) {
		lease := m.call("/v3/lease/grant", object{"TTL": ttl})["ID"].(string)
		m.call("/v3/kv/put", object{"key": encode("/lease/health"), "value": encode("up"), "lease": lease})
	}
	putWithLease("600")
	u.see("left")
	putWithLease("10")
	u.until(`document.querySelector(".item.gone")`)
	u.see("This key does not exist")
}

// A search tells what it looked at; each hit leads to its key.
func TestSearch(t *testing.T) {
	m := shared(t)
	m.fill("/search/", 300)
	m.put("/search/x", "the needle in it")
	u := visit(t, m, "#/search")
	u.write("Search text", "NEEDLE")
	u.write("Prefix, e.g. /app/", "/search/")
	u.press(kb.Enter)
	u.see("1 found in 301 of 301 keys")
	u.click("css:.item")
	u.see("the needle in it")
}

// A search over a slow line is stopped, and goes on where it was.
func TestSearchStopped(t *testing.T) {
	m := shared(t)
	m.fill("/stopped/", 1500)
	u := visit(t, m, "#/search")
	u.see("Search key names and values")
	// The request for the second page waits until it is aborted.
	u.must(u.tab.Do(`{
		const real = fetch;
		window.searches = 0;
		window.fetch = async (path, request) => {
			if (path.endsWith("/search") && ++searches === 2) await new Promise((resolve) => request.signal.addEventListener("abort", resolve));
			return real(path, request);
		};
	}`, nil))
	u.to("#/search?v=value&in=/stopped/")
	u.until("searches === 2")
	u.click("Stop")
	u.until(`document.querySelector(".foot").innerText.includes("Continue") && !document.querySelector(".foot").innerText.includes("1,500 found")`)
	u.click("Continue")
	u.see("1,500 found in 1,500 of 1,500 keys")
}

// A pattern that elsewhere never ends: each value has its time, and what took longer is told.
func TestHostilePattern(t *testing.T) {
	m := shared(t)
	// Each value takes 100 ms, and a request searches for 500 ms.
	values := size(7, 20)
	for i := range values {
		m.put(fmt.Sprintf("/hostile/%02d", i), strings.Repeat("a", 5000))
	}
	m.put("/hostile/last", "the needle")
	u := visit(t, m, "#/search?v=(a%2B)%2Bb|needle&how=regex&in=/hostile/")
	u.see(fmt.Sprintf("1 found in %d of %[1]d keys", values+1))
	u.see(fmt.Sprintf("%d values timed out and were skipped", values))
	u.click("css:.item")
	u.see("the needle")
}

// All versions of a key, over a deletion, and the way back.
func TestHistory(t *testing.T) {
	m := shared(t)
	m.put("/history/a", "first\nline")
	m.put("/history/a", "second\nline")
	m.call("/v3/kv/deleterange", object{"key": encode("/history/a")})
	lease := m.call("/v3/lease/grant", object{"TTL": "600"})["ID"]
	m.call("/v3/kv/put", object{"key": encode("/history/a"), "value": encode("third\nline"), "lease": lease})
	u := visit(t, m, "#/history?key=/history/a")
	u.until(`document.querySelectorAll(".version").length === 4`)
	u.see("deleted")
	u.click("css:.version:nth-child(4)")
	u.see("first")
	u.click("Restore")
	u.see("Restored the value")
	if value, _ := m.get("/history/a"); value != "first\nline" {
		t.Errorf("restored to %q", value)
	}
	if keys := m.call("/v3/lease/timetolive", object{"ID": lease, "keys": true})["keys"]; keys == nil {
		t.Error("the key has lost its lease")
	}
}

// A version that is too long for the list, and older than the last compaction, is shown
// and restored as it was.
func TestLongHistory(t *testing.T) {
	m := start(t)
	long := strings.Repeat("long ", 20000)
	m.put("/history/a", long)
	m.put("/history/b", "")
	rev := m.call("/v3/kv/put", object{"key": encode("/history/b")})["header"].(object)["revision"]
	m.call("/v3/kv/compaction", object{"revision": rev})
	m.put("/history/a", "short")
	u := visit(t, m, "#/history?key=/history/a")
	u.until(`document.querySelectorAll(".version").length === 2`)
	u.click("css:.version:nth-child(2)")
	u.see("long long")
	u.click("Restore")
	u.see("Restored the value")
	if value, _ := m.get("/history/a"); value != long {
		t.Errorf("restored to %.20q, %d bytes", value, len(value))
	}
}

// Keys may have the names of what every object in JavaScript has.
func TestOddNames(t *testing.T) {
	m := start(t)
	m.fill("odd", 200)
	m.put("valueOf", "")
	u := visit(t, m, "#/search?k=^(odd%5Cd%2B|valueOf)$&how=regex&exact=1")
	u.see("201 found")
	u.must(u.tab.Do(`document.querySelector(".list").focus()`, nil))
	u.press(kb.End)
	u.see("valueOf")
}

// A prefix is put back to how it was.
func TestPutBack(t *testing.T) {
	m := shared(t)
	m.put("/back/changed", "before")
	m.put("/back/deleted", "there")
	rev := m.call("/v3/kv/put", object{"key": encode("/back/same"), "value": encode("x")})["header"].(object)["revision"]
	m.put("/back/changed", "after")
	m.put("/back/new", "there")
	m.call("/v3/kv/deleterange", object{"key": encode("/back/deleted")})
	u := visit(t, m, fmt.Sprintf("#/changes?in=/back/&from=%s", rev))
	u.see("3 keys changed")
	u.see("before")
	u.click("Revert…")
	u.see("1 key created later is deleted")
	u.click("Revert")
	u.see("3 keys reverted")
	for key, wanted := range map[string]string{"changed": "before", "deleted": "there", "same": "x", "new": ""} {
		if value, _ := m.get("/back/" + key); value != wanted {
			t.Errorf("%s is %q", key, value)
		}
	}
	// So long ago the member wasn't running.
	u.click("1 day")
	u.see("has revision timestamps only since")
}

// The past can be looked at and not be changed; what has been compacted is said to be.
func TestPast(t *testing.T) {
	m := shared(t)
	m.put("/past/a", "old")
	rev := m.call("/v3/kv/put", object{"key": encode("/past/b"), "value": encode("gone")})["header"].(object)["revision"].(string)
	m.call("/v3/kv/deleterange", object{"key": encode("/past/b")})
	m.put("/past/a", "new")
	u := visit(t, m, "#/keys?in=/past/&rev="+rev)
	u.see("Viewing revision " + rev)
	u.until(`document.querySelectorAll(".item").length === 2`)
	u.click("css:.item")
	u.see("old")
	u.until(`![...document.querySelectorAll("button")].some((one) => ["Edit", "New key"].includes(one.textContent.trim()))`)
	u.click("Back to latest")
	u.see("new")
}

// What is compacted while one looks at it is said to be gone, and now is a click away.
func TestPastCompacted(t *testing.T) {
	m := start(t)
	m.put("/past/a", "old")
	rev := m.call("/v3/kv/put", object{"key": encode("/past/b"), "value": encode("older")})["header"].(object)["revision"].(string)
	m.put("/past/b", "newer")
	u := visit(t, m, "#/keys?in=/past/&rev="+rev)
	u.expected = []string{"400 (Bad Request)"}
	u.until(`document.querySelectorAll(".item").length === 2`)
	m.put("/past/c", "")
	m.call("/v3/kv/compaction", object{"revision": m.call("/v3/kv/range", object{"key": encode("x")})["header"].(object)["revision"]})
	u.click("css:.item[href*=b]")
	u.see("has been compacted. This revision is no longer available")
	u.click("Back to latest")
	u.see("newer")
}

// A change shows its new value, in the key list and among the live changes.
func TestLiveValues(t *testing.T) {
	m := shared(t)
	m.put("/livevalue/a", "first")
	u := visit(t, m, "#/keys?in=/livevalue/")
	u.see("first")
	m.put("/livevalue/a", "<b>größer</b>")
	u.see("<b>größer</b>")
	u.to("#/changes?live=1&heartbeats=1&in=/livevalue/")
	u.see("Waiting for changes")
	// The page does not show when its stream is open.
	u.until(`(fetch("/v3/kv/put", {method: "POST", headers: {"Content-Type": "application/json"},
		body: JSON.stringify({key: btoa("/livevalue/a"), value: btoa("<i>third</i>")})}),
		document.querySelector(".event .preview")?.innerText === "<i>third</i>")`)
}
