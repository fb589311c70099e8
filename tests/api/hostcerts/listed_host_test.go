package hostcerts

import (
	"bytes"
	"path/filepath"
	"testing"

	"chorad.tests/api/harness"
)

func TestHostReplacesListedKeys(t *testing.T) {
	t.Parallel()
	h := harness.StartManaged(t, 1)[0]
	key := func(name string) []byte { return certificate(t, h.File(name+".pem")).RawSubjectPublicKeyInfo }
	list := filepath.Join(harness.Memory(t), "list")
	harness.WriteFile(t, list, string(revocationList(t, h.File(""), certificate(t, h.File("server.pem")))), 0o600)
	edit(h, "chorad.env", "ETCD_CLUSTER_DIR=", "ETCD_CLIENT_CRL_FILE="+list+"\nETCD_CLUSTER_DIR=")
	server, peer := key("server"), key("peer")
	h.Run("set-address", h.Address+",lb.example")
	if bytes.Equal(key("server"), server) || !bytes.Equal(key("peer"), peer) {
		t.Error("set-address must replace the listed key, and only that")
	}

	// The member adds a newly advertised name at startup.
	harness.WriteFile(t, list, string(revocationList(t, h.File(""), certificate(t, h.File("server.pem")))), 0o600)
	edit(h, "chorad.env", "ETCD_ADVERTISE_CLIENT_URLS=", "ETCD_ADVERTISE_CLIENT_URLS=https://new.example:1,")
	server = key("server")
	h.Restart()
	if bytes.Equal(key("server"), server) {
		t.Error("the member has renewed a listed key")
	}
	harness.Must(t, certificate(t, h.File("server.pem")).VerifyHostname("lb.example"))
	etcdctl(h, "put", "key", "value")
}
