// These tests check that Changes hides heartbeats and locks, and only those.

package console

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// lock takes and releases a Go mutex and a Python lock n times, each time with a new lease.
func (m *member) lock(n int) {
	m.t.Helper()
	for range n {
		lease := m.call("/v3/lease/grant", object{"TTL": "600"})["ID"].(string)
		id, _ := strconv.ParseInt(lease, 10, 64)
		for _, key := range []string{fmt.Sprintf("/who/mutex/%x", id), "/who/locks/job"} {
			m.call("/v3/kv/put", object{"key": encode(key), "lease": lease})
			m.change("deleterange", key)
		}
	}
}

// beat writes 600 keys without a lease six times, which is more than the page lists, and adds leases and locks.
func (m *member) beat() {
	m.t.Helper()
	for range 6 {
		m.fill("/who/beat/", 600)
	}
	lease := m.call("/v3/lease/grant", object{"TTL": "600"})["ID"]
	m.call("/v3/kv/put", object{"key": encode("/who/health"), "lease": lease})
	m.lock(8)
}

func TestHeartbeatsHidden(t *testing.T) {
	m := start(t)
	addWriter(m, "alice", "/who/")
	for range 5 {
		m.change("put", "/who/setting")
	}
	m.change("put", "/who/gone")
	m.change("deleterange", "/who/gone")
	m.beat()
	u := visit(t, m, "#/changes")
	u.expected = []string{"401 (Unauthorized)", "400 (Bad Request)"}
	login(u, "alice", "secret")
	u.seeRows("a.recent", "8 .* /who/gone", "7 .* put /who/gone", "6 .* put /who/setting")
	u.see("Heartbeats and locks are hidden")
	shoot(u, "-recent")
	u.click("Deletes")
	u.seeRows("a.recent", "8 .* /who/gone")
	u.click("css:.bar input[type=checkbox]")
	u.until(`document.querySelectorAll("a.recent").length === 17 && !document.body.innerText.includes("are hidden")`)
	u.click("Recent")
	u.see("The newest 500 changes")

	u.to("#/changes?live=1")
	u.see("Heartbeats and locks are hidden")
	n := 0
	await(t, "an open stream", func() (seen bool) {
		n++
		m.change("put", fmt.Sprint("/who/new", n))
		u.must(u.tab.Do(`!!document.querySelector(".event")`, &seen))
		return seen
	})
	m.beat()
	m.change("deleterange", "/who/beat/000007")
	u.seeRows(".event", ".* /who/beat/000007(\n.* /who/new.*)+")
}

// Locks that only the audit log still has stay hidden, and each remaining row gets its author.
func TestHeartbeatsAndAuthors(t *testing.T) {
	m := startAudited(t)
	m.change("put", "/who/gone")
	m.change("deleterange", "/who/gone")
	m.lock(8)
	m.call("/v3/kv/compaction", object{"revision": m.change("put", "/other"), "physical": true})
	rows := []string{"3" + timeCell + "–" + addressCell + " deleted /who/gone"}
	for i := range 5 {
		m.change("put", fmt.Sprint("/who/setting", i))
		rows = append([]string{`\d+` + timeCell + "–" + addressCell + fmt.Sprint(" put /who/setting", i)}, rows...)
		for range 8 {
			m.change("put", "/who/health")
		}
	}
	u := visit(t, m, "#/leases")
	// With a limit of 8, a few heartbeats separate the rows as thousands would.
	u.must(u.tab.Do(`{
		const real = fetch;
		window.fetch = (path, request) => real(path, path.endsWith("/audit") && JSON.parse(request.body).to > 40
			? { ...request, body: request.body.replace('"limit":1000', '"limit":8') } : request);
	}`, nil))
	u.to("#/changes?in=/who/")
	u.seeRows("a.recent", strings.Join(rows, "\n"))
}

func TestDeletedRegistrationsAreNoHeartbeats(t *testing.T) {
	m := start(t)
	for _, key := range []string{"/services/a", "/services/b"} {
		m.call("/v3/kv/put", object{"key": encode(key), "lease": m.call("/v3/lease/grant", object{"TTL": "600"})["ID"]})
	}
	m.call("/v3/kv/deleterange", object{"key": encode("/services/"), "range_end": encode("/services0")})
	m.lock(1)
	visit(t, m, "#/changes").seeRows("a.recent", "4 .* /services/a", "4 .* /services/b")
}
