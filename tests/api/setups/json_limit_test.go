package setups

import (
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// An operator who has raised --max-txn-ops must learn that another limit applies.
func TestOperationLimitsAreNamed(t *testing.T) {
	t.Parallel()
	const (
		tooMany = "etcdserver: too many operations in txn request"
		limit   = "the JSON request exceeds the limit of 131072 values"
		get     = `{"request_range":{"key":"YQ=="}}`
	)
	s := harness.Start(t, harness.Options{Args: []string{"--max-txn-ops", "50000"}})
	list := func(item string, n int) string { return "[" + strings.Repeat(item+",", n-1) + item + "]" }
	nested := strings.Repeat(`{"success":[{"request_txn":`, 600) + "{}" + strings.Repeat("}]}", 600)
	for _, c := range []struct{ path, body, want string }{
		{"kv/txn", `{"success":` + list(get, 45000) + `}`, `"message":"` + tooMany + ": " + limit},
		{"cluster/member/add", `{"peerURLs":` + list(`""`, 140000) + `}`, `"message":"` + limit},
		// etcd refuses this one too, so the text is exactly etcd's.
		{"kv/txn", `{"success":` + list("{}", 50001) + `}`, `"message":"` + tooMany + `"`},
		{"kv/txn", nested, `"message":"` + tooMany + `"`},
	} {
		if got := fetch(s, "/v3/"+c.path, c.body); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %.300s, want %s", c.path, got, c.want)
		}
	}
	s.AwaitLog(t, `"limit":"511 levels of nested transactions"`)
}
