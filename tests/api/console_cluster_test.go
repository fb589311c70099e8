package api

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// TestConsoleCluster asks each of three members, one of them etcd's, for all
// members, and again when one has gone.
func TestConsoleCluster(t *testing.T) {
	t.Parallel()
	ports := harness.FreePorts(t, 3)
	url := func(i int) string { return fmt.Sprintf("http://127.0.0.1:%d", ports[i]) }
	members := harness.NewCluster(t, harness.Options{}, "", "", harness.Tool(t, "etcd"))
	for i, s := range members.Members[:2] {
		s.SetArgs("--listen-console-urls", url(i))
	}
	if err := members.Run(); err != nil {
		t.Fatal(err)
	}
	for i := range 2 {
		want := []string{"chorad true", "chorad true", "etcd true"}
		got := (&console{t: t, url: url(i)}).members(3)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("member %d sees %q", i, got)
		}
	}
	root := errands(t, url(0), members)
	if _, err := members.Members[1].Stop(syscall.SIGTERM, harness.Patience()); err != nil {
		t.Fatal(err)
	}
	want := []string{"chorad true", " false", "etcd true"}
	if got := root.members(2); !reflect.DeepEqual(got, want) {
		t.Errorf("with one gone: %q", got)
	}
	stopsAmidErrand(root, members.Members[0], members.Members[2])
}

// stopsAmidErrand: a member that ends doesn't wait for what another has yet to do.
func stopsAmidErrand(root *console, asked, silent *harness.Server) {
	t, id := root.t, ""
	for _, item := range root.ask("cluster", object{})["members"].([]any) {
		if textOf(item.(object), "name") == silent.Name {
			id = textOf(item.(object), "id")
		}
	}
	if err := silent.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer silent.Signal(syscall.SIGCONT)
	answered := make(chan int)
	go func() {
		status, _ := root.try("member/defrag", object{"id": id})
		answered <- status
	}()
	select {
	case status := <-answered:
		t.Fatalf("a silent member has answered: %d", status)
	case <-time.After(500 * time.Millisecond):
	}
	if took, err := asked.Stop(syscall.SIGTERM, harness.TimeLimit(20*time.Second)); err != nil {
		t.Errorf("it stops after %v: %v", took, err)
	}
	if status := <-answered; status != 503 {
		t.Errorf("stopped, it answers %d", status)
	}
}

// errands has the first member's console ask the others to do something, with auth on: they
// look at the rights themselves. It gives root's console.
func errands(t *testing.T, url string, members *harness.Cluster) *console {
	c := &console{t: t, url: url, db: dialAs(t, members.Members[0].Endpoint, "", "")}
	c.enableAuth()
	alice, root := c.as("alice", "a"), c.as("root", "r")
	ids := map[string]string{}
	for _, item := range root.ask("cluster", object{})["members"].([]any) {
		ids[textOf(item.(object), "name")] = textOf(item.(object), "id")
	}
	name := func(i int) string { return members.Members[i].Name }
	for _, one := range []struct {
		who    *console
		id     string
		status int
	}{
		{root, ids[name(1)], 200}, {alice, ids[name(1)], 403}, {c, ids[name(1)], 400},
		{root, ids[name(2)], 501}, {root, "12345", 404}, {root, "x", 400},
	} {
		if status, told := one.who.try("member/defrag", object{"id": one.id}); status != one.status {
			t.Errorf("defragmenting %q: %d %v", one.id, status, told)
		}
	}
	for token, wanted := range map[string]string{"": "user name is empty", alice.token: "permission denied", root.token: ""} {
		request, _ := http.NewRequest("POST", members.Members[1].PeerURL+"/chorad/defragment", nil)
		request.Header.Set("Authorization", token)
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(answer.Body)
		answer.Body.Close()
		if !strings.Contains(string(text), wanted) || (answer.StatusCode == 200) != (wanted == "") {
			t.Errorf("the port for members: %s %q, not %q", answer.Status, text, wanted)
		}
	}
	tooEarly(root, members.Members[1])
	forgetful(root, members.Members[1], ids[name(1)])
	return root
}

// tooEarly comes with a token that could have been given out by an entry which the member
// hasn't applied.
func tooEarly(c *console, member *harness.Server) {
	status, err := c.db.Status(context.Background(), member.Endpoint)
	if err != nil {
		c.t.Fatal(err)
	}
	told, begin := make(chan string), time.Now()
	go func() {
		request, _ := http.NewRequest("POST", member.PeerURL+"/chorad/defragment", nil)
		request.Header.Set("Authorization", fmt.Sprint("x.", status.RaftAppliedIndex+1))
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			told <- err.Error()
			return
		}
		text, _ := io.ReadAll(answer.Body)
		answer.Body.Close()
		told <- string(text)
	}()
	time.Sleep(100 * time.Millisecond)
	// A token's number is the index of the entry before its own.
	c.put("entry", "1")
	c.put("entry", "2")
	harness.Await(c.t, "the member to apply the entry", func() bool {
		now, err := c.db.Status(timeout(c.t), member.Endpoint)
		return err == nil && now.RaftAppliedIndex > status.RaftAppliedIndex+1
	})
	// The member waits only one second for the entry.
	late := time.Since(begin) > 900*time.Millisecond
	if text := <-told; !strings.Contains(text, "invalid auth token") &&
		!(late && strings.Contains(text, "request timed out")) {
		c.t.Errorf("too early: %q", text)
	}
}

// forgetful checks that root can manage a member that has restarted since root's login.
func forgetful(root *console, member *harness.Server, id string) {
	root.t.Helper()
	if _, err := member.Stop(syscall.SIGTERM, harness.Patience()); err != nil {
		root.t.Fatal(err)
	}
	if err := member.Run(); err != nil {
		root.t.Fatal(err)
	}
	var status int
	var told object
	if !harness.Eventually(harness.Patience(), func() bool {
		status, told = root.try("member/defrag", object{"id": id})
		return status == 200
	}) {
		root.t.Errorf("started anew: %d %v", status, told)
	}
}

// members tells the kind of each, by the order of their names, and whether it
// answers. A poll gives a member only one second, so it waits for that many to respond.
func (c *console) members(reachable int) (list []string) {
	c.t.Helper()
	var answer object
	if !harness.Eventually(harness.Patience(), func() bool {
		answer = c.ask("cluster", object{})
		return strings.Count(fmt.Sprint(answer["members"]), "reachable:true") >= reachable &&
			answer["quorum"] == true
	}) {
		c.t.Fatalf("want a quorum and %d reachable members: %v", reachable, answer)
	}
	byName := map[string]string{}
	leaders := 0
	for _, item := range answer["members"].([]any) {
		member := item.(object)
		byName[member["name"].(string)] = fmt.Sprintf("%s %v", textOf(member, "server"),
			member["reachable"])
		if member["role"] == "leader" {
			leaders++
		}
		if member["server"] == "chorad" && (numberOf(member, "rev") == 0 ||
			numberOf(member, "started") == 0 || member["version"] == "") {
			c.t.Errorf("little is known of %v", member)
		}
	}
	if leaders > 1 {
		c.t.Errorf("%v", answer)
	}
	for _, name := range []string{"m1", "m2", "m3"} {
		list = append(list, byName[name])
	}
	return list
}
