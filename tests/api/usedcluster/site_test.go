package usedcluster

// The settings that a cluster keeps for its whole life: TLS, and the place of the WAL.

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"path/filepath"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

type clientSecurity string

const (
	plainClients clientSecurity = "clients without TLS"
	// The certificate has no common name, so the client logs in once authentication is on.
	passwordClients    clientSecurity = "mutual client TLS with passwords"
	certificateClients clientSecurity = "mutual client TLS as root"
)

type peerSecurity string

const plainPeers, certificatePeers peerSecurity = "peers without TLS", "mutual peer TLS"

type walPlace string

const (
	walsInside   walPlace = "no --wal-dir"
	walsSeparate walPlace = "--wal-dir on all hosts"
	walsMixed    walPlace = "--wal-dir on every other host"
)

type site struct {
	clients clientSecurity
	peers   peerSecurity
	wals    walPlace
}

// port has the TLS settings of the client ports or the peer ports. It is empty without TLS.
type port struct {
	flags  []string    // for the servers
	config *tls.Config // for the test
}

func (p port) scheme() string {
	if p.config == nil {
		return "http"
	}
	return "https"
}

// securePort creates a CA, and certificates for the servers and for the test. Each kind of port has
// its own CA, so a server fails if it uses the files of the other.
func securePort(t *testing.T, dir, flagPrefix, testName string) port {
	ca := issue(t, nil, &x509.Certificate{Subject: pkix.Name{CommonName: flagPrefix + "ca"},
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign})
	leaf := func(name string) *tls.Certificate {
		return issue(t, ca, &x509.Certificate{Subject: pkix.Name{CommonName: name, Organization: []string{"lab"}},
			IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, KeyUsage: x509.KeyUsageDigitalSignature,
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}})
	}
	server := leaf("member")
	key, err := x509.MarshalPKCS8PrivateKey(server.PrivateKey)
	harness.Must(t, err)
	fileFlag := func(name, kind string, der []byte) string {
		text := string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
		return "--" + flagPrefix + name + "=" + harness.WriteFile(t, filepath.Join(dir, flagPrefix+name+".pem"), text, 0o600)
	}
	roots := x509.NewCertPool()
	roots.AddCert(ca.Leaf)
	return port{
		flags: []string{"--" + flagPrefix + "client-cert-auth", fileFlag("trusted-ca-file", "CERTIFICATE", ca.Leaf.Raw),
			fileFlag("cert-file", "CERTIFICATE", server.Leaf.Raw), fileFlag("key-file", "PRIVATE KEY", key)},
		config: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{*leaf(testName)}},
	}
}

// issue signs the template with the CA, or with the new key if that is nil.
func issue(t *testing.T, ca *tls.Certificate, template *x509.Certificate) *tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	harness.Must(t, err)
	if ca == nil {
		ca = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().AddDate(1, 0, 0)
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, key.Public(), ca.PrivateKey)
	harness.Must(t, err)
	leaf, err := x509.ParseCertificate(der)
	harness.Must(t, err)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// build applies the site to the hosts that the lab creates from now on.
func (l *lab) build(s site) {
	switch s.clients {
	case passwordClients:
		l.clientPort = securePort(l.t, l.dir, "", "")
	case certificateClients:
		l.clientPort = securePort(l.t, l.dir, "", "root")
	}
	if s.peers == certificatePeers {
		l.peerPort = securePort(l.t, l.dir, "peer-", "member")
	}
	l.site = s
}

// walFlags are for the server, and for the tools that work on its directories.
func (h *host) walFlags() []string {
	if h.walDir == "" {
		return nil
	}
	return []string{"--wal-dir", h.walDir}
}

// directories returns all that hold the host's data.
func (h *host) directories() []string {
	if h.walDir == "" {
		return []string{h.DataDir}
	}
	return []string{h.DataDir, h.walDir}
}
