package access

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"regexp"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

func daysFromNow(days int) int64 { return time.Now().AddDate(0, 0, days).Unix() }

// foreignCertificate signs with the cluster's CA, as another tool would.
func foreignCertificate(h *host, user string, from, until int64, units ...string) *tls.Config {
	ca, err := tls.LoadX509KeyPair(h.File("ca.pem"), h.File("ca.key"))
	harness.Must(h.T, err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	harness.Must(h.T, err)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		Subject:   pkix.Name{CommonName: user, OrganizationalUnit: units},
		NotBefore: time.Unix(from, 0), NotAfter: time.Unix(until, 0),
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, ca.Leaf, key.Public(), ca.PrivateKey)
	harness.Must(h.T, err)
	return &tls.Config{RootCAs: h.TLS("ca", "admin").RootCAs,
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
}

func TestCertificateFromAnotherTool(t *testing.T) {
	t.Parallel()
	h := harness.StartManaged(t, 1, "--bcrypt-cost=4")[0]
	h.Etcdctl("user", "add", "a:b", "--new-user-password", "secret").Expect(t, 0, "")
	unit := regexp.MustCompile(`OU=(\S+)`).FindStringSubmatch(app(h, "revoke", "a:b").Expect(t, 0, "OU="))[1]
	_ = requireRefused(h, foreignCertificate(h, "a:b", daysFromNow(0), daysFromNow(1)))
	requireAccepted(h, foreignCertificate(h, "a:b", daysFromNow(-1), daysFromNow(1), "team", unit))
	requireAccepted(h, foreignCertificate(h, "a", daysFromNow(-1), daysFromNow(1)))
}
