package requests

import (
	"cmp"
	"testing"

	"chorad.tests/api/harness"
	"chorad.tests/api/rawhttp"
)

// TestUnusualHTTP1 checks that chorad accepts and refuses the same requests as etcd, apart from
// the differences that the cases name.
func TestUnusualHTTP1(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	etcd := harness.Start(t, harness.Options{Binary: harness.Tool(t, "etcd")})
	for _, server := range []*harness.Server{s, etcd} {
		server.Etcdctl("put", "a", "value").Expect(t, 0, "OK")
	}
	rawhttp.Check(t, s.Endpoint)
	for _, c := range rawhttp.Cases {
		if got, want := rawhttp.Send(t, etcd.Endpoint, c.Input), cmp.Or(c.Etcd, c.Want); got != want {
			t.Errorf("%s: etcd gives %q, want %q", c.Name, got, want)
		}
	}
}
