package audit

import (
	"encoding/json"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

// awaitStats returns the "request stats" line whose request content has the text.
func awaitStats(t *testing.T, s *harness.Server, method, content string) (found map[string]any) {
	t.Helper()
	harness.Await(t, "the line for "+method, func() bool {
		for line := range strings.Lines(s.Log()) {
			found = nil
			if json.Unmarshal([]byte(line), &found) == nil && found["msg"] == "request stats" &&
				found["response type"] == "/etcdserverpb.KV/"+method &&
				strings.Contains(found["request content"].(string), content) {
				return true
			}
		}
		return false
	})
	return found
}

func TestRequestStatsMatchEtcd(t *testing.T) {
	t.Parallel()
	stats := map[bool][]map[string]any{}
	for _, binary := range []string{harness.Tool(t, "etcd"), harness.Chorad(t)} {
		s := harness.Start(t, harness.Options{Binary: binary, Args: []string{"--log-level=debug"}})
		client := connect(t, s)
		for _, name := range []string{"/a/1", "/a/2", "/a/3"} {
			_, err := client.Put(ctx(t), name, strings.Repeat("v", 600_000))
			harness.Must(t, err)
		}
		for _, op := range []clientv3.Op{clientv3.OpGet("/a/", clientv3.WithPrefix()),
			clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut("/b", ""), clientv3.OpPut("/c", "")}, nil),
			clientv3.OpDelete("/a/", clientv3.WithPrefix(), clientv3.WithPrevKV())} {
			_, err := client.Do(ctx(t), op)
			harness.Must(t, err)
		}
		stats[s.IsChorad()] = []map[string]any{awaitStats(t, s, "Put", `key:"/a/1"`), awaitStats(t, s, "Range", `range_end:"/a0"`),
			awaitStats(t, s, "Txn", `key:"/c"`), awaitStats(t, s, "DeleteRange", `key:"/a/"`)}
	}
	for i, want := range stats[false] {
		got := stats[true][i]
		for field := range want {
			if _, ok := got[field]; !ok {
				t.Errorf("%v lacks the field %q", got, field)
			}
		}
		for _, field := range []string{"request count", "response count"} {
			if got[field] != want[field] {
				t.Errorf("%s: %s is %v, and %v in etcd", got["response type"], field, got[field], want[field])
			}
		}
	}
}

func TestSlowListNamesItsKeysAndUser(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{Args: []string{"--warning-unary-request-duration=1ns", "--warning-apply-duration=1ns"}})
	enableAuth(t, s)
	client := connectAs(t, s, "app", "planted-secret")
	for _, name := range []string{"/app/1", "/app/2", "/app/3"} {
		_, err := client.Put(ctx(t), name, strings.Repeat("planted-secret", 50_000))
		harness.Must(t, err)
	}
	// The rate limit of the warnings may drop the first lines.
	harness.Await(t, "both warnings", func() bool {
		_, err := client.Get(ctx(t), "/app/", clientv3.WithPrefix())
		harness.Must(t, err)
		return strings.Contains(s.Log(), `"response count":3`) &&
			strings.Contains(s.Log(), `"request":"key:\"/app/\" range_end:\"/app0\"","response":"range_response_count:3 `)
	})
	harness.Await(t, "the warning about a write", func() bool {
		_, err := client.Delete(ctx(t), "/app/none")
		harness.Must(t, err)
		return strings.Contains(s.Log(), `"request":"key:\"/app/none\"","user":"app"`)
	})
	stats := awaitStats(t, s, "Range", `key:"/app/"`)
	if stats["level"] != "warn" || stats["user"] != "app" || stats["response size"].(float64) < 2_100_000 {
		t.Errorf("%v", stats)
	}
	if strings.Contains(s.Log(), "planted-secret") {
		t.Error("the log has a value or a password")
	}
}
