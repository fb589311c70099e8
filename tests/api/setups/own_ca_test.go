package setups

import (
	"path/filepath"
	"testing"

	"chorad.tests/api/harness"
)

// RFC 5280 requires a key identifier in a CA's certificate, but TLS libraries do not.
func TestCAWithoutKeyIdentifier(t *testing.T) {
	t.Parallel()
	dir := harness.TempDir(t)
	in := func(name string) string { return filepath.Join(dir, name) }
	harness.Run(t, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
		"-keyout", in("ca.key"), "-out", in("ca.pem"), "-subj", "/CN=own", "-days", "3650",
		"-addext", "subjectKeyIdentifier=none", "-addext", "authorityKeyIdentifier=none").Expect(t, 0, "")

	harness.Run(t, harness.Chorad(t), "certs", "--out", dir, "--members", "m1").Expect(t, 0, "")
	harness.Run(t, "openssl", "verify", "-CAfile", in("ca.pem"), in("m1/server.pem"), in("m1/peer.pem"),
		in("client.pem")).Expect(t, 0, "OK")
}
