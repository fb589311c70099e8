package api

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"os"
	"reflect"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// TestConsoleGuard sends what pages of other sites could have a browser send.
func TestConsoleGuard(t *testing.T) {
	t.Parallel()
	c := startConsole(t, "--console-hosts", "console.example",
		"--cors", "*", "--host-whitelist", "*")
	own := strings.TrimPrefix(c.url, "http://")
	port := own[strings.Index(own, ":"):]
	for _, test := range []struct {
		method, path string
		header       string // "Name: value" lines besides those of the page
		status       int
	}{
		{"GET", "/", "", 200},
		{"GET", "/keys/a", "Accept: text/html", 200},
		{"GET", "/main-00000000.js", "", 404},
		{"GET", "/", "Host: evil.example", 421},
		{"GET", "/", "Host: localhost" + port, 200},
		{"GET", "/", "Host: LOCALHOST", 200},
		{"GET", "/", "Host: [::1]" + port, 200},
		{"GET", "/", "Host: console.example", 200},
		{"GET", "/", "Host: a.console.example", 421},
		{"GET", "/", "Host: 127.0.0.1.evil.example", 421},
		{"GET", "/", "Sec-Fetch-Site: cross-site\nSec-Fetch-Mode: navigate", 200},
		{"GET", "/", "Sec-Fetch-Site: cross-site\nSec-Fetch-Mode: no-cors", 403},
		{"PUT", "/", "", 405},
		{"POST", "/console/v1/session", "", 200},
		{"POST", "/console/v1/session", "Origin: http://" + own, 200},
		{"POST", "/console/v1/session", "Origin: https://" + own, 200},
		{"POST", "/console/v1/session", "Origin: null", 403},
		{"POST", "/console/v1/session", "Origin: http://evil.example", 403},
		{"POST", "/console/v1/session", "Origin: http://127.0.0.1:1", 403},
		{"POST", "/console/v1/session", "Sec-Fetch-Site: same-origin", 200},
		{"POST", "/console/v1/session", "Sec-Fetch-Site: same-site", 403},
		{"POST", "/console/v1/session", "Sec-Fetch-Site: cross-site", 403},
		{"POST", "/console/v1/session", "Host: evil.example", 421},
		{"POST", "/console/v1/session", "Content-Type: text/plain", 415},
		{"POST", "/console/v1/session", "Content-Type: application/jsonp", 415},
		{"POST", "/console/v1/session", "Content-Type: application/json; charset=utf-8", 200},
		{"GET", "/console/v1/session", "", 405},
		{"OPTIONS", "/console/v1/session", "Origin: http://evil.example", 403},
		{"OPTIONS", "/console/v1/session", "", 405},
		{"POST", "/console/v1/none", "", 404},
		{"POST", "/v3/kv/put", "Origin: http://evil.example", 403},
		{"POST", "/v3/kv/put", "Content-Type: text/plain", 415},
		{"POST", "/v3/kv/put", "Host: evil.example", 421},
	} {
		request, _ := http.NewRequest(test.method, c.url+test.path, strings.NewReader("{}"))
		request.Header.Set("Content-Type", "application/json")
		for _, line := range strings.Split(test.header, "\n") {
			name, value, _ := strings.Cut(line, ": ")
			if name == "Host" {
				request.Host = value
			} else if name != "" {
				request.Header.Set(name, value)
			}
		}
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		io.Copy(io.Discard, answer.Body)
		answer.Body.Close()
		if answer.StatusCode != test.status {
			t.Errorf("%s %s %q: %d, want %d", test.method, test.path, test.header,
				answer.StatusCode, test.status)
		}
		if !strings.Contains(answer.Header.Get("Content-Security-Policy"), "default-src 'none'") ||
			answer.Header.Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("%s %s %q: %v", test.method, test.path, test.header, answer.Header)
		}
	}
}

// TestConsoleReadOnly refuses what changes something, whoever asks.
func TestConsoleReadOnly(t *testing.T) {
	t.Parallel()
	c := startConsole(t, "--console-read-only", "--enable-grpc-gateway=false")
	if c.ask("session", object{})["read_only"] != true {
		t.Error("the page isn't told")
	}
	for _, path := range []string{"kv/put", "kv/txn", "kv/deleterange", "kv/compaction",
		"lease/grant", "lease/revoke", "lease/keepalive", "kv/lease/revoke",
		"cluster/member/add", "cluster/member/remove", "maintenance/defragment",
		"maintenance/alarm", "maintenance/transfer-leadership", "auth/enable",
		"auth/user/add", "auth/role/grant", "lock/lock", "election/campaign",
		"none", "kv/../kv/put", "/kv/put", "kv/%70ut"} {
		answer, err := http.Post(c.url+"/v3/"+path, "application/json",
			strings.NewReader(`{"key":"YQ==","value":"YQ=="}`))
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != 403 {
			t.Errorf("%s: %d", path, answer.StatusCode)
		}
	}
	if kvs := c.all("", 0); len(kvs) != 0 {
		t.Errorf("%v was written", kvs)
	}
	answer, err := http.Post(c.url+"/v3/kv/range", "application/json",
		strings.NewReader(`{"key":"YQ=="}`))
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	if answer.StatusCode != 200 {
		t.Errorf("a range: %d", answer.StatusCode)
	}
}

// enableAuth makes root and alice, who may read /app/ and write /app/mine.
func (c *console) enableAuth() {
	c.t.Helper()
	ctx := context.Background()
	for _, step := range []func() error{
		func() error { _, err := c.db.RoleAdd(ctx, "dev"); return err },
		func() error {
			_, err := c.db.RoleGrantPermission(ctx, "dev", "/app/", "/app0",
				clientv3.PermissionType(clientv3.PermRead))
			return err
		},
		func() error {
			_, err := c.db.RoleGrantPermission(ctx, "dev", "/app/mine", "",
				clientv3.PermissionType(clientv3.PermWrite))
			return err
		},
		func() error { _, err := c.db.UserAdd(ctx, "alice", "a"); return err },
		func() error { _, err := c.db.UserGrantRole(ctx, "alice", "dev"); return err },
		func() error { _, err := c.db.UserAdd(ctx, "root", "r"); return err },
		func() error { _, err := c.db.UserGrantRole(ctx, "root", "root"); return err },
		func() error { _, err := c.db.AuthEnable(ctx); return err },
	} {
		if err := step(); err != nil {
			c.t.Fatal(err)
		}
	}
}

// as is the same console used by somebody else.
func (c *console) as(user, password string) *console {
	c.t.Helper()
	db := dialAs(c.t, c.db.Endpoints()[0], user, password)
	answer, err := db.Authenticate(context.Background(), user, password)
	if err != nil {
		c.t.Fatal(err)
	}
	return &console{t: c.t, url: c.url, db: db, token: answer.Token}
}

// TestConsoleRights shows alice her keys and nobody else's, nobody nothing, and
// root all.
func TestConsoleRights(t *testing.T) {
	t.Parallel()
	c := startConsole(t, "--bcrypt-cost", "4")
	for _, key := range []string{"/a", "/app", "/app/a", "/app/b/c", "/app0", "/z/app/a"} {
		c.put(key, "value")
	}
	c.enableAuth()
	nobody, alice, root := &console{t: t, url: c.url}, c.as("alice", "a"), c.as("root", "r")
	for _, endpoint := range []string{"tree", "search", "history", "changes", "times",
		"permit", "live", "cluster", "space", "limits", "samples", "ticket"} {
		body := object{"key": "/app/a", "from": 1, "watches": []object{{"prefix": ""}}}
		if status, out := nobody.try(endpoint, body); status != 404 && status != 400 && status != 401 {
			t.Errorf("%s as nobody: %d %v", endpoint, status, out)
		}
	}
	told := nobody.ask("session", object{})
	if told["auth"] != true || told["user"] != nil || told["root"] != false {
		t.Errorf("nobody's session is %v", told)
	}
	told = alice.ask("session", object{})
	if want := []any{object{"k": "/app/", "end": "/app0"}}; told["user"] != "alice" ||
		told["root"] != false || !reflect.DeepEqual(told["read"], want) ||
		!reflect.DeepEqual(told["write"], []any{object{"k": "/app/mine"}}) {
		t.Errorf("alice's session is %v", told)
	}
	for _, test := range []struct {
		who  *console
		want string
	}{
		{alice, "/app/a /app/b/c"},
		{root, "/a /app /app/a /app/b/c /app0 /z/app/a"},
	} {
		for _, endpoint := range []string{"tree", "search", "changes"} {
			items, _ := test.who.pages(endpoint, object{"sep": "", "key": "a", "from": 1, "limit": 1})
			var keys []string
			for _, item := range items {
				keys = append(keys, textOf(item, "k"))
			}
			if got := strings.Join(keys, " "); got != test.want {
				t.Errorf("%s has %q, not %q", endpoint, got, test.want)
			}
		}
	}
	// The way to her prefix is there, and counts what she may see.
	if got := fmt.Sprint(alice.ask("tree", object{})["items"]); got != "[map[folder:true k:/ keys:2]]" {
		t.Errorf("alice's root is %v", got)
	}
	c.permits(alice, root)
	c.revoked(alice, root)
}

func (c *console) permits(alice, root *console) {
	t := c.t
	if status, _ := alice.try("history", object{"key": "/app0"}); status != 403 {
		t.Errorf("a foreign key's history: %d", status)
	}
	if status, _ := alice.try("permit", object{"user": "root"}); status != 403 {
		t.Errorf("alice asks what root may: %d", status)
	}
	for key, want := range map[string]bool{"/app/mine": true, "/app/a": false} {
		for _, who := range []*console{alice, root} {
			told := who.ask("permit", object{"user": "alice", "key": key, "write": true})
			if told["allowed"] != want || !reflect.DeepEqual(told["roles"], []any{"dev"}) ||
				len(told["ranges"].([]any)) != 2 {
				t.Errorf("may alice write %s: %v", key, told)
			}
		}
	}
}

// revoked takes the right away: the next request shows nothing any more.
func (c *console) revoked(alice, root *console) {
	if _, err := root.db.RoleRevokePermission(context.Background(), "dev", "/app/",
		"/app0"); err != nil {
		c.t.Fatal(err)
	}
	if items := itemsOf(alice.ask("tree", object{})); len(items) != 0 {
		c.t.Errorf("alice still sees %v", items)
	}
	alice.token = "invalid.1"
	if status, out := alice.try("tree", object{}); status != 401 {
		c.t.Errorf("an invalid token: %d %v", status, out)
	}
}

// TestConsoleBadInput has a clear answer for what can't be read.
func TestConsoleBadInput(t *testing.T) {
	t.Parallel()
	c := startConsole(t)
	for _, body := range []string{"", "[]", "1", "{", `{"prefix":1}`, `{"limit":0}`,
		`{"limit":2001}`, `{"limit":"1"}`, `{"limit":1e99}`, `{"prefix64":"!"}`,
		`{"rev":99}`, `{"rev":-1}`, `{"rev":99999999999999999999}`, `{"prefix":"a","after":"b"}`,
		`{"prefix":` + strings.Repeat("[", 10000), "{}{}", "{\"a\":\"\xff\"}"} {
		if status, out := c.try("tree", body); status != 400 || out["message"] == "" {
			t.Errorf("%.40q: %d %v", body, status, out)
		}
	}
	c.crowd()
	answer := c.post(context.Background(), "tree", `{"prefix":"`+strings.Repeat("a", 1<<20)+`"}`)
	answer.Body.Close()
	if answer.StatusCode != 413 {
		t.Errorf("a megabyte: %d", answer.StatusCode)
	}
}

// crowd asks for more than one may at a time: some are told so, all are answered. Tokens
// that somebody invents make no others of them.
func (c *console) crowd() {
	for i := range 200 {
		c.put(fmt.Sprintf("crowd/%d", i), strings.Repeat("a", 10_000)+"b")
	}
	// The server is stopped until all requests are sent, so that they arrive together.
	harness.Must(c.t, c.server.Signal(syscall.SIGSTOP))
	var sent atomic.Int32
	ctx := httptrace.WithClientTrace(context.Background(), &httptrace.ClientTrace{
		WroteRequest: func(httptrace.WroteRequestInfo) { sent.Add(1) }})
	statuses := make(chan int)
	for i := range 200 {
		go func() {
			one := *c
			one.token = fmt.Sprintf("invented.%d", i)
			status, _ := one.tryWith(ctx, "search", object{"value": "(a|aa)+$", "how": "regex",
				"budget_ms": 10})
			statuses <- status
		}()
	}
	harness.Await(c.t, "200 requests to be sent", func() bool { return sent.Load() >= 200 })
	harness.Must(c.t, c.server.Signal(syscall.SIGCONT))
	counts := map[int]int{}
	for range 200 {
		counts[<-statuses]++
	}
	if counts[200] < 60 || counts[200]+counts[429] != 200 || counts[429] == 0 {
		c.t.Errorf("answers to 200 at once: %v", counts)
	}
}

// TestConsoleSnapshot saves one as a browser does, by a ticket that is good once.
func TestConsoleSnapshot(t *testing.T) {
	t.Parallel()
	c := startConsole(t, "--bcrypt-cost", "4")
	for i := range 30 {
		c.put(fmt.Sprintf("key/%d", i), strings.Repeat("v", 100_000))
	}
	c.enableAuth()
	alice, root := c.as("alice", "a"), c.as("root", "r")
	if status, out := alice.try("ticket", object{"what": "snapshot"}); status != 403 {
		t.Errorf("a ticket for alice: %d %v", status, out)
	}
	url := c.url + "/console/v1/export?ticket=" + root.ask("ticket", object{"what": "snapshot"})["ticket"].(string)
	file := harness.TempDir(t) + "/snapshot.db"
	for _, want := range []int{200, 404} {
		answer, err := http.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(answer.Body)
		answer.Body.Close()
		if err != nil || answer.StatusCode != want {
			t.Fatalf("%d instead of %d: %v", answer.StatusCode, want, err)
		}
		if want == 200 {
			if err := os.WriteFile(file, body, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	r := harness.Command(t, time.Minute, "", nil, harness.Tool(t, "etcdutl"), "snapshot",
		"restore", file, "--data-dir", file+".restored")
	if r.Code != 0 {
		t.Errorf("etcdutl: %+v", r)
	}
}

// Scripts save an export under the name that the response suggests.
func TestConsoleExportName(t *testing.T) {
	t.Parallel()
	c := startConsole(t, "--bcrypt-cost", "4")
	for unnamed, want := range map[bool]string{false: `attachment; filename="keys.ndjson"`, true: "attachment"} {
		ticket := c.ask("ticket", object{"what": "keys", "prefix": "/", "unnamed": unnamed})["ticket"].(string)
		response, err := http.Get(c.url + "/console/v1/export?ticket=" + ticket)
		mustCall(t)(response, err)
		if response.Body.Close(); response.Header.Get("Content-Disposition") != want {
			t.Errorf("unnamed %v: %v", unnamed, response.Header)
		}
	}
}
