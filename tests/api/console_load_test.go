package api

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// loadRows returns a list of the load endpoint, and each row's name in the same order.
func loadRows(c *console, list, sort string) (rows []object, names []string) {
	c.t.Helper()
	for _, item := range c.ask("load", object{"sort": sort})[list].([]any) {
		row := item.(object)
		rows = append(rows, row)
		names = append(names, textOf(row, "user")+textOf(row, "address")+textOf(row, "k"))
	}
	return rows, names
}

// loadOf returns one amount of a client or a prefix, or 0 if it is not listed.
func loadOf(c *console, list, name, amount string) int64 {
	c.t.Helper()
	rows, names := loadRows(c, list, "requests")
	for i := range rows {
		if names[i] == name {
			return numberOf(rows[i], amount)
		}
	}
	return 0
}

// The heavy user and its prefix come first, and only root can see that.
func TestConsoleLoadByUser(t *testing.T) {
	t.Parallel()
	c := startConsole(t, "--bcrypt-cost", "4")
	c.enableAuth()
	alice, root := c.as("alice", "a"), c.as("root", "r")
	for i := range 300 {
		if _, err := alice.db.Get(timeout(t), fmt.Sprint("/app/pods/ns", i, "/name")); err != nil {
			t.Fatal(err)
		}
	}
	root.put("/large/\xff<b>/value", strings.Repeat("v", 100_000))

	for _, want := range []struct{ list, sort, first string }{
		{"clients", "requests", "alice"}, {"prefixes", "requests", "/app/pods/"},
		{"clients", "bytes", "root"}, {"prefixes", "bytes", "/large/\xff<b>/"},
	} {
		if _, names := loadRows(root, want.list, want.sort); names[0] != want.first {
			t.Errorf("%s by %s: %q, want %q first", want.list, want.sort, names, want.first)
		}
	}
	if n := loadOf(root, "clients", "alice", "requests"); n != 300 {
		t.Errorf("alice has %d requests, want 300", n)
	}
	rows, _ := loadRows(root, "clients", "time")
	for i, row := range rows {
		if us := numberOf(row, "time_us"); us == 0 || i > 0 && us > numberOf(rows[i-1], "time_us") {
			t.Errorf("sorted by time: %v", rows)
		}
	}
	if clients := root.ask("load", object{"limit": 1})["clients"].([]any); len(clients) != 1 {
		t.Errorf("limit 1: %v", clients)
	}
	for _, refused := range []struct {
		who    *console
		body   object
		status int
	}{{alice, object{}, 403}, {c, object{}, 400}, {root, object{"sort": "name"}, 400}, {root, object{"limit": 101}, 400}} {
		if status, response := refused.who.try("load", refused.body); status != refused.status {
			t.Errorf("%v: status %d, want %d: %v", refused.body, status, refused.status, response)
		}
	}
}

// Without authentication, all connections of a host are one client, whatever their protocol.
func TestConsoleLoadByAddress(t *testing.T) {
	t.Parallel()
	c := startConsole(t)
	watcher := dialAs(t, c.db.Endpoints()[0], "", "")
	all := watcher.Watch(timeout(t), "/watched/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	<-all
	<-watcher.Watch(timeout(t), "/quiet/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	c.put("/watched/deep/key", strings.Repeat("v", 50_000))
	<-all
	if _, err := c.db.Txn(timeout(t)).Then(clientv3.OpPut("txn:1", "v")).Commit(); err != nil {
		t.Fatal(err)
	}
	c.remove("txn:1")
	for i := range 7 {
		key := base64.StdEncoding.EncodeToString(fmt.Append(nil, "flat", i))
		response, err := http.Post(c.url+"/v3/kv/range", "application/json", strings.NewReader(`{"key":"`+key+`"}`))
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
	}

	for prefix, want := range map[string]int64{"/watched/": 1, "/quiet/": 1, "/watched/deep/": 1, "txn:": 2, "flat": 7} {
		if n := loadOf(c, "prefixes", prefix, "requests"); n != want {
			t.Errorf("%s has %d requests, want %d", prefix, n, want)
		}
	}
	if n := loadOf(c, "prefixes", "/watched/", "bytes"); n < 50_000 || n > 51_000 {
		t.Errorf("the watcher has %d bytes, want about 50,000", n)
	}
	rows, names := loadRows(c, "clients", "bytes")
	total := c.ask("load", object{})["total"].(object)
	if len(rows) != 1 || names[0] != "127.0.0.1" || numberOf(total, "bytes") < 100_000 || rows[0]["bytes"] != total["bytes"] {
		t.Errorf("clients %v, total %v", rows, total)
	}
}
