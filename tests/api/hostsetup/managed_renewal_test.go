package hostsetup

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// servedSerial completes a handshake, and returns the serial number of the server's certificate.
func servedSerial(address string, config *tls.Config) (string, error) {
	conn, err := tls.Dial("tcp", address, config)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].SerialNumber.String(), nil
}

func TestManagedRenewal(t *testing.T) {
	t.Parallel()
	// A member renews after half of the lifetime, and 1m is the minimum.
	renewals := harness.Size(2, 3)
	hosts := harness.StartManaged(t, 3, "--cert-lifetime", harness.Size("1m", "2m"))
	off := hosts[0].Add("off")
	off.Member.Kill()
	before := harness.ParseCertificate(t, hosts[1].Read("peer.pem"))
	expiry := harness.ParseCertificate(t, off.Read("peer.pem")).NotAfter
	lasting := hosts[0].Client(hosts...)
	serials := map[string]map[string]bool{}
	deadline := time.Now().Add(5 * time.Minute)
	for round, done := 0, false; !done; round++ {
		if time.Now().After(deadline) {
			t.Fatalf("the ports served only these certificates: %v", serials)
		}
		done = time.Since(expiry) > time.Second
		for _, h := range hosts {
			harness.Must(t, harness.ManagedPut(lasting, fmt.Sprint("key", round)))
			fresh := h.Client(h)
			harness.Must(t, harness.ManagedPut(fresh, "kept"))
			fresh.Close()
			for offset, config := range []*tls.Config{h.TLS("ca", "admin"), h.TLS("peer-ca", "peer")} {
				address := h.Port(offset)
				serial, err := servedSerial(address, config)
				harness.Must(t, err)
				if serials[address] == nil {
					serials[address] = map[string]bool{}
				}
				serials[address][serial] = true
				done = done && len(serials[address]) > renewals
			}
		}
		time.Sleep(harness.Size(time.Second, 100*time.Millisecond))
	}
	after := harness.ParseCertificate(t, hosts[1].Read("peer.pem"))
	if fmt.Sprint(before.Subject, before.DNSNames, before.IPAddresses, before.ExtKeyUsage) !=
		fmt.Sprint(after.Subject, after.DNSNames, after.IPAddresses, after.ExtKeyUsage) {
		t.Error("the renewal changed the certificate's names or uses")
	}
	if harness.ParseCertificate(t, off.Read("peer.pem")).NotAfter.After(time.Now()) {
		t.Fatal("the stopped member's certificate has not expired")
	}
	off.Launch()
	harness.RequireManaged(t, "kept", append(hosts, off)...)
}

// TestManagedReplacesCAs follows "Replace the CAs" in docs/security.md.
func TestManagedReplacesCAs(t *testing.T) {
	t.Parallel()
	hosts := harness.StartManaged(t, 2)
	harness.Must(t, harness.ManagedPut(hosts[0].Client(hosts[0]), "kept"))
	source := harness.NewManagedHost(t, "unused")
	source.Run("init", "--name", "unused")
	old := map[string][]byte{"ca": hosts[0].Read("ca.pem"), "peer-ca": hosts[0].Read("peer-ca.pem")}
	for step := range 3 {
		for _, h := range hosts {
			h.Member.Kill()
			for ca, previous := range old {
				next := source.Read(ca + ".pem")
				bundle := [][]byte{slices.Concat(previous, next), slices.Concat(next, previous), next}
				harness.Must(t, os.WriteFile(h.File(ca+".pem"), bundle[step], 0o644))
				if step == 1 {
					harness.Must(t, os.WriteFile(h.File(ca+".key"), source.Read(ca+".key"), 0o600))
				}
			}
			h.Restart()
		}
	}
	harness.RequireManaged(t, "kept", append(hosts, hosts[1].Add("m3"))...)
}

func TestCertsRenewAndClient(t *testing.T) {
	t.Parallel()
	m1 := harness.StartManaged(t, 1)[0]
	dir := filepath.Join(harness.TempDir(t), "certs")
	certs := func(code int, args ...string) {
		t.Helper()
		r := harness.Command(t, time.Minute, "", nil, harness.Chorad(t),
			append(append([]string{"certs"}, args...), "--out", dir)...)
		if r.Code != code {
			t.Fatalf("certs %v: exit code %d\n%s%s", args, r.Code, r.Stdout, r.Stderr)
		}
	}
	read := func(name string) []byte {
		data, err := os.ReadFile(filepath.Join(dir, name))
		harness.Must(t, err)
		return data
	}
	certs(0, "--members", "m1", "--host", "db.example,10.0.0.7", "--days", "10")
	certs(0, "client", "app", "--days", "10")
	certs(1, "client", "app")
	certs(1, "client", "other", "--ca-dir", m1.File(""))
	harness.Must(t, os.WriteFile(filepath.Join(dir, "foreign.pem"), m1.Read("admin.pem"), 0o644))
	names := []string{"client", "app", "m1/server", "m1/peer"}
	before := map[string]*x509.Certificate{}
	for _, name := range names {
		before[name] = harness.ParseCertificate(t, read(name+".pem"))
	}
	ca := read("ca.pem")
	certs(1, "renew", "--days", "101")
	certs(3, "renew", "--days", "50")
	if !bytes.Equal(read("ca.pem"), ca) || !bytes.Equal(read("foreign.pem"), m1.Read("admin.pem")) {
		t.Error("renew changed the CA, or signed another CA's certificate")
	}
	for name, old := range before {
		pair, err := tls.X509KeyPair(read(name+".pem"), read(name+".key"))
		harness.Must(t, err)
		cert := pair.Leaf
		harness.Must(t, cert.CheckSignatureFrom(harness.ParseCertificate(t, ca)))
		if time.Until(cert.NotAfter) < 49*24*time.Hour || cert.SerialNumber.Cmp(old.SerialNumber) == 0 ||
			fmt.Sprint(cert.Subject, cert.DNSNames, cert.IPAddresses, cert.ExtKeyUsage) !=
				fmt.Sprint(old.Subject, old.DNSNames, old.IPAddresses, old.ExtKeyUsage) {
			t.Errorf("%s: %v %v %v until %v", name, cert.Subject, cert.DNSNames, cert.IPAddresses, cert.NotAfter)
		}
	}

	// An application's certificate has the permissions of its user.
	dir = m1.File("")
	certs(0, "client", "app")
	app := m1.Client(m1)
	_, err := app.UserAdd(context.Background(), "app", "password")
	harness.Must(t, err)
	harness.Must(t, os.Rename(m1.File("app.key"), m1.File("admin.key")))
	harness.Must(t, os.Rename(m1.File("app.pem"), m1.File("admin.pem")))
	if err := harness.ManagedPut(m1.Client(m1), "key"); err == nil || !strings.Contains(err.Error(), "permission denied") {
		t.Errorf("a put by a user without roles: %v", err)
	}
}
