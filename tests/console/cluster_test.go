package console

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
)

// cluster starts three members.
func cluster(t *testing.T, flags ...string) []*member {
	t.Helper()
	return clusterWith(t, "", flags...)
}

// clusterWith starts three members, the last of which is another server where that is named.
func clusterWith(t *testing.T, other string, flags ...string) []*member {
	t.Helper()
	t.Parallel()
	var names []string
	var peers []int
	for i := range 3 {
		peers = append(peers, freePort())
		names = append(names, fmt.Sprintf("m%d=http://127.0.0.1:%d", i+1, peers[i]))
	}
	flags = append(flags, "--initial-cluster", strings.Join(names, ","), "--heartbeat-interval", "200", "--election-timeout", "5000")
	var members []*member
	for i := range 3 {
		m := prepare(t, t.TempDir(), fmt.Sprintf("m%d", i+1), peers[i], flags...)
		if i == 2 && other != "" {
			m.arguments = without(m.arguments, "--listen-console-urls")
			m.program, m.console = other, m.api // it has the gateway alone
		}
		m.again()
		t.Cleanup(m.stop)
		members = append(members, m)
	}
	for _, m := range members {
		m.await()
	}
	return members
}

// without takes a flag and its value out.
func without(arguments []string, flag string) []string {
	at := slices.Index(arguments, flag)
	return slices.Delete(slices.Clone(arguments), at, at+2)
}

// leaderFirst puts the leader to the front.
func leaderFirst(members []*member) {
	await(members[0].t, "a leader", func() bool {
		for i, m := range members {
			status := m.call("/v3/maintenance/status", object{})
			if status["leader"] == status["header"].(object)["member_id"] {
				members[0], members[i] = members[i], members[0]
				return true
			}
		}
		return false
	})
}

func (m *member) name() string { return m.arguments[1] }

// fillUp writes until the store takes no more.
func (m *member) fillUp() {
	m.t.Helper()
	put := `{"key": "` + encode("/full/a") + `", "value": "` + encode(strings.Repeat("some text ", 40000)) + `"}`
	for range 60 {
		if _, err := m.try("/v3/kv/put", put); err != nil {
			if !strings.Contains(err.Error(), "database space exceeded") {
				m.t.Fatal(err)
			}
			return
		}
	}
	m.t.Fatal("the store isn't full")
}

// What a cluster's own errors are on the browser's console while members come and go.
var shaken = []string{"503 (Service Unavailable)", "504 (Gateway Timeout)", "400 (Bad Request)", "500 (Internal Server Error)"}

// chooseOf opens a member's menu and takes an entry.
func (u *user) chooseOf(name, entry string) {
	u.t.Helper()
	u.click("css:.card[aria-label=" + name + "] [aria-haspopup=menu]")
	u.click(entry)
}

// One cluster through all that its owner has to see to, from the page of a follower.
func TestCluster(t *testing.T) {
	members := cluster(t, "--quota-backend-bytes", "4000000")
	for _, part := range []struct {
		name string
		play func(t *testing.T, members []*member) []*member
	}{{"Full", clusterFull}, {"Lead", clusterLead}, {"Learner", clusterLearner}, {"Killed", clusterKilled}, {"Quorum", clusterQuorum}} {
		leaderFirst(members)
		t.Run(part.name, func(t *testing.T) { members = part.play(t, members) })
	}
}

// A store that is full: the page says so, shows what fills it, and leads the way out.
func clusterFull(t *testing.T, members []*member) []*member {
	members[0].fillUp()
	members[0].call("/v3/auth/role/add", object{"name": "space-limit:/full/=4000000"})
	u := visit(t, members[1], "#/keys")
	u.see("Storage quota exceeded")
	u.click("Free up space")
	u.until(`document.querySelector(".scroll tbody")?.innerText.startsWith("/full/")`)
	u.until(`/Overhead.*\nDatabase/s.test(document.querySelector(".scroll tfoot")?.innerText)`)
	u.until(`document.querySelector("table.limits tbody")?.innerText.startsWith("/full/")`)
	shoot(u, "full")
	u.click("css:.steps li:nth-child(2) button")
	u.click("Compact")
	u.see("Compacted to revision")
	u.click("css:.steps li:nth-child(3) button")
	u.until(`document.querySelector("dialog tr:last-child").innerText.startsWith("` + members[0].name() + `")`)
	u.click("Defragment")
	u.see("Defragmented")
	u.click("css:.steps li:nth-child(4) button")
	u.click("Disarm")
	u.until(`!document.body.innerText.includes("Storage quota exceeded")`)
	u.to("#/query")
	u.write("Command", "put /full/b 'there is room'")
	u.press(kb.Escape)
	u.press(kb.Enter)
	u.until(`document.querySelector(".entry:last-child pre")?.textContent.startsWith("OK")`)
	for _, m := range members {
		if size := m.call("/v3/maintenance/status", object{})["dbSize"].(string); len(size) > 6 {
			t.Errorf("%s still has %s bytes", m.name(), size)
		}
	}
	return members
}

// The lead changes hands from whichever page, and a removal says what it would do.
func clusterLead(t *testing.T, members []*member) []*member {
	u := visit(t, members[1], "#/cluster")
	u.until(`document.querySelectorAll(".card .dot.ok").length === 3`)
	other := members[2].name()
	u.chooseOf(other, "Make leader…")
	u.click("Make leader")
	u.see(other + " is now the leader")
	u.until(`document.querySelector(".card[aria-label=` + other + `] .lead")`)
	u.chooseOf(other, "Remove…")
	u.see("Failure tolerance")
	u.click("Cancel")
	return members
}

// A fourth one is added, started as the page says, and votes once it is promoted.
func clusterLearner(t *testing.T, members []*member) []*member {
	u := visit(t, members[1], "#/cluster")
	// Members that have known each other for less than 5 s take nobody in, as etcd's.
	u.expected = []string{"503 (Service Unavailable)"}
	u.click("Add member")
	u.write("css:dialog [name=name]", "m4")
	u.write("css:dialog [name=url]", fmt.Sprintf("http://127.0.0.1:%d", freePort()))
	u.insist("Add member", "Member added: start it now")
	line := ""
	u.must(u.tab.Do(`document.querySelector("dialog pre").textContent`, &line))
	u.click("css:dialog footer button")
	line = regexp.MustCompile(`:2379\b`).ReplaceAllString(strings.ReplaceAll(line, "\\\n", " "), fmt.Sprint(":", freePort()))
	added := *members[1]
	added.t, added.console = t, fmt.Sprintf("http://127.0.0.1:%d", freePort())
	added.arguments = append(strings.Fields(line)[1:], "--data-dir", filepath.Join(members[0].t.TempDir(), "data"), "--listen-console-urls", added.console)
	added.again()
	added.t = members[0].t
	added.t.Cleanup(added.stop)
	u.until(`document.querySelector(".card[aria-label=m4]")?.innerText.includes("up to date")`)
	u.see("3 voters")
	u.chooseOf("m4", "Promote…")
	u.see("Failure tolerance")
	u.click("Promote")
	u.see("4 voters")
	return append(members, &added)
}

// The leader is killed while somebody edits: the page goes on, and saves.
func clusterKilled(t *testing.T, members []*member) []*member {
	members[1].put("/cluster/a", "before")
	u := visit(t, members[1], "#/keys?in=/cluster/&key=/cluster/a&edit=1")
	u.expected = shaken
	u.edit("after the kill")
	members[0].kill()
	u.click("Review")
	u.insist("Save", "Saved as revision")
	if value, _ := members[2].get("/cluster/a"); value != "after the kill" {
		t.Errorf("the value is %q", value)
	}
	members[0].again()
	members[0].await()
	return members
}

// insist clicks until a text is seen: what fails because a leader has died or members have
// only just met is the user's to repeat.
func (u *user) insist(name, text string) {
	u.t.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		seen := false
		u.must(u.tab.Do(`document.body.innerText.includes("`+text+`")`, &seen))
		if seen {
			return
		}
		u.must(u.tab.Do(`[...document.querySelectorAll("dialog button:enabled")].find((one) => one.textContent === "`+name+`")?.click()`, nil))
	}
	u.see(text)
}

// Too few are left: their data can be read, nothing is written, and the page says why.
// When enough are back it goes on.
func clusterQuorum(t *testing.T, members []*member) []*member {
	members[1].put("/cluster/a", "before")
	u := visit(t, members[1], "#/keys?in=/cluster/&key=/cluster/a")
	u.expected = shaken
	u.see("Edit")
	members[0].kill()
	members[2].kill()
	u.see("the cluster has lost its quorum")
	u.see("before")
	u.until(`![...document.querySelectorAll("button")].some((one) => ["Edit", "New key"].includes(one.textContent.trim()))`)
	u.to("#/cluster")
	u.until(`document.querySelectorAll(".card.away").length === 2`)
	shoot(u, "broken")
	u.to("#/keys?in=/cluster/&key=/cluster/a")
	members[0].again()
	members[2].again()
	members[1].await()
	u.until(`!document.body.innerText.includes("lost its quorum")`)
	members[1].put("/cluster/a", "after")
	u.see("after")
	u.click("Edit")
	return members
}

// Beside the real etcd: its card has what is known of it, and says what it has to be asked
// itself.
func TestMixed(t *testing.T) {
	etcd := filepath.Join(os.Getenv("TOOLS"), "etcd")
	if _, err := os.Stat(etcd); err != nil {
		t.Skip(err)
	}
	members := clusterWith(t, etcd)
	name, status := members[2].name(), members[2].call("/v3/maintenance/status", object{})
	u := visit(t, members[0], "#/cluster")
	u.expected = append(shaken, "501 (Not Implemented)")
	card := `document.querySelector(".card[aria-label=` + name + `]")?.innerText`
	u.until(card + `.includes("etcd 3.")`)
	shoot(u, "mixed")
	u.chooseOf(name, "Defragment…")
	u.see("This member runs etcd")
	u.see("etcdctl --endpoints=" + members[2].api + " defrag")
	u.click("css:dialog footer button")
	_, err := members[0].try("/console/v1/member/defrag", fmt.Sprintf(`{"id": "%s"}`, status["header"].(object)["member_id"]))
	if err == nil || !strings.Contains(err.Error(), "does not accept forwarded requests") {
		t.Errorf("defragmenting etcd's member: %v", err)
	}
	// Whoever leads can give that to it, but for itself.
	if status["leader"] != status["header"].(object)["member_id"] {
		u.chooseOf(name, "Make leader…")
		u.click("Make leader")
	}
	u.until(`document.querySelector(".card[aria-label=` + name + `] .lead")`)
	u.chooseOf(members[0].name(), "Make leader…")
	u.click("Make leader")
	u.see("does not accept forwarded requests")
}
