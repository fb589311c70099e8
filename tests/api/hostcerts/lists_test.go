package hostcerts

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// revocationList returns a list in DER, signed by the CA in dir.
func revocationList(t *testing.T, dir string, cert *x509.Certificate) []byte {
	t.Helper()
	ca, err := tls.LoadX509KeyPair(filepath.Join(dir, "ca.pem"), filepath.Join(dir, "ca.key"))
	harness.Must(t, err)
	list, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
		Number: big.NewInt(1), NextUpdate: time.Now().Add(time.Hour),
		RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: cert.SerialNumber, RevocationTime: time.Now()}},
	}, ca.Leaf, ca.PrivateKey.(crypto.Signer))
	harness.Must(t, err)
	return list
}

func TestRenewalSkipsListedKeys(t *testing.T) {
	t.Parallel()
	ca, out, elsewhere := harness.Memory(t), harness.Memory(t), harness.Memory(t)
	run := func(env []string, args ...string) harness.Result {
		return harness.Command(t, harness.Patience(), "", env, harness.Chorad(t), append([]string{"certs"}, args...)...)
	}
	renew := func(env ...string) harness.Result { return run(env, "renew", "--ca-dir", ca, "--out", out) }
	run(nil, "--out", ca).Expect(t, 0, "")
	for _, user := range []string{"alice", "bob"} {
		run(nil, "client", user, "--ca-dir", ca, "--out", out).Expect(t, 0, "")
	}
	listed := read(t, out, "alice.pem")
	der := revocationList(t, ca, certificate(t, out, "alice.pem"))
	text := string(pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der}))
	const skipped = `(?s)Renewed \S+bob.pem.*Skipped \S+alice.pem: its key is revoked`

	member := []string{"ETCD_NAME=m1", "ETCD_DATA_DIR=" + elsewhere, "ETCD_TRUSTED_CA_FILE=" + ca + "/ca.pem",
		"ETCD_CLIENT_CRL_FILE=" + elsewhere + "/list"}
	for _, c := range []struct {
		path, content string
		env           []string
	}{{out + "/crl.pem", text, nil}, {out + "/z/list", string(der), nil}, {ca + "/ca.crl", string(der), nil}, {elsewhere + "/list", text, member}} {
		harness.WriteFile(t, c.path, c.content, 0o600)
		renew(c.env...).Expect(t, 3, skipped)
		harness.Must(t, os.Remove(c.path))
	}
	harness.WriteFile(t, out+"/README", "A list starts with -----BEGIN X509 CRL-----\n", 0o600)
	harness.WriteFile(t, elsewhere+"/lists/list", text, 0o600)
	harness.Must(t, os.Symlink(elsewhere+"/lists", out+"/ca.crl"))
	renew().Expect(t, 3, skipped)
	harness.Must(t, os.RemoveAll(elsewhere+"/lists"))
	renew().Expect(t, 1, "nothing was renewed.*ca.crl")
	harness.Must(t, os.Remove(out+"/ca.crl"))
	renew(member...).Expect(t, 1, "nothing was renewed")
	harness.WriteFile(t, out+"/list.txt", text[:len(text)/2], 0o600)
	renew().Expect(t, 1, "nothing was renewed.*list.txt")
	if read(t, out, "alice.pem") != listed {
		t.Error("the listed certificate was renewed")
	}

	// The list names an earlier certificate of the same key.
	harness.Must(t, os.Remove(out+"/list.txt"))
	renew().Expect(t, 0, "Renewed .*alice.pem")
	harness.WriteFile(t, out+"/crl.pem", text, 0o600)
	renew().Expect(t, 0, "Renewed .*alice.pem")
	harness.WriteFile(t, out+"/alice.old", listed, 0o600)
	renew().Expect(t, 3, skipped)

	run(nil, "--out", ca, "--host", "db.example").Expect(t, 0, "Warning: .*server.pem lacks a name")
	run(nil, "client", "carol", "--out", ca, "--days", "36500").Expect(t, 0, "Warning: the CA expires")
}
