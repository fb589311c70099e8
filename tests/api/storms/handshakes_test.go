package storms

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"io"
	"math/big"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// request completes the handshake, and reads the start of a response.
func request(raw net.Conn, config *tls.Config) error {
	conn := tls.Client(raw, config)
	if _, err := conn.Write([]byte("GET /version HTTP/1.1\r\nHost: a\r\n\r\n")); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, make([]byte, 12))
	return err
}

// announcingConn reports its first write, which is the hello.
type announcingConn struct {
	net.Conn
	wrote func()
}

func (c announcingConn) Write(data []byte) (int, error) {
	defer c.wrote()
	return c.Conn.Write(data)
}

// All hellos arrive while the member is frozen.
func TestStormDropsNoClient(t *testing.T) {
	harness.ReleaseOnly(t)
	files := harness.NewTLSFiles(t)
	files.Issue("agent", nil)
	config := files.Client("agent")
	config.ServerName, config.CurvePreferences = "127.0.0.1", []tls.CurveID{tls.X25519}
	s := harness.StartTLS(t, "", files.Args()...)
	conns := send(t, s.Endpoint, "", 7000)
	harness.Must(t, s.Signal(syscall.SIGSTOP))
	var hellos, clients sync.WaitGroup
	var dropped atomic.Int64
	for _, conn := range conns {
		hellos.Add(1)
		harness.Must(t, conn.SetDeadline(time.Now().Add(2*time.Minute)))
		clients.Go(func() {
			if request(announcingConn{conn, sync.OnceFunc(hellos.Done)}, config) != nil {
				dropped.Add(1)
			}
		})
	}
	hellos.Wait()
	harness.Must(t, s.Signal(syscall.SIGCONT))
	clients.Wait()
	if dropped.Load() > 0 {
		t.Errorf("%d of %d clients were dropped\n%s", dropped.Load(), len(conns), s.LogTail(5))
	}
}

func issue(t *testing.T, files *harness.TLSFiles, key crypto.Signer) tls.Certificate {
	t.Helper()
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: big.NewInt(1), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}, files.Ca, key.Public(), files.Key)
	harness.Must(t, err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// suitesFor returns the TLS 1.2 suites for the server's key, without those that OpenSSL has removed.
func suitesFor(keyName string) (suites []*tls.CipherSuite) {
	for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		if strings.Contains(suite.Name, "_WITH_") && !regexp.MustCompile("RC4|3DES").MatchString(suite.Name) &&
			strings.Contains(suite.Name, "RSA_WITH") == (keyName == "RSA") {
			suites = append(suites, suite)
		}
	}
	return suites
}

// The server shortens OpenSSL's lists of algorithms, and must keep all that a client may need.
func TestEveryKeyAndCipherSuite(t *testing.T) {
	t.Parallel()
	keys := map[string]crypto.Signer{
		"RSA":     harness.Succeeds(rsa.GenerateKey(rand.Reader, 2048)),
		"P-256":   harness.Succeeds(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)),
		"P-384":   harness.Succeeds(ecdsa.GenerateKey(elliptic.P384(), rand.Reader)),
		"P-521":   harness.Succeeds(ecdsa.GenerateKey(elliptic.P521(), rand.Reader)),
		"Ed25519": ed25519.NewKeyFromSeed([]byte(rand.Text() + "filler")),
	}
	for name, key := range keys {
		harness.RunParallel(t, name, func(t *testing.T) {
			files := harness.NewTLSFiles(t)
			pair := issue(t, files, key)
			harness.WriteTLSFile(t, files.Path("m/server.pem"), "CERTIFICATE", pair.Certificate[0])
			harness.WriteTLSFile(t, files.Path("m/server.key"), "PRIVATE KEY",
				harness.Succeeds(x509.MarshalPKCS8PrivateKey(key)))
			var allowed []string
			for _, suite := range suitesFor(name) {
				allowed = append(allowed, suite.Name)
			}
			s := harness.StartTLS(t, "", files.Args("--cipher-suites", strings.Join(allowed, ","))...)
			try := func(what string, change func(*tls.Config)) {
				config := files.Client("")
				config.ServerName, config.Certificates = "127.0.0.1", []tls.Certificate{pair}
				change(config)
				if err := request(send(t, s.Endpoint, "", 1)[0], config); err != nil {
					t.Errorf("%s: %v", what, err)
				}
			}
			for _, curve := range []tls.CurveID{tls.X25519, tls.CurveP256, tls.CurveP384, tls.CurveP521} {
				try(curve.String(), func(c *tls.Config) { c.CurvePreferences = []tls.CurveID{curve} })
			}
			for _, suite := range suitesFor(name) {
				try(suite.Name, func(c *tls.Config) {
					c.MaxVersion, c.CipherSuites = tls.VersionTLS12, []uint16{suite.ID}
				})
			}
		})
	}
}
