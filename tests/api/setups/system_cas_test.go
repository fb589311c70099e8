package setups

// Every TLS client of chorad trusts the system's CAs, wherever Go or OpenSSL would find them.

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// testCA is a CA with one certificate for 127.0.0.1.
type testCA struct {
	pem  string
	leaf tls.Certificate
}

func encodePEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// newTestCA gives all CAs the same name, so that only the key tells them apart.
func newTestCA(t *testing.T) testCA {
	issue := func(name string, parent *x509.Certificate, signer *ecdsa.PrivateKey) (*x509.Certificate, *ecdsa.PrivateKey) {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		harness.Must(t, err)
		template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name},
			NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
			IsCA: parent == nil, BasicConstraintsValid: true, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
		if parent == nil {
			parent, signer = template, key
		}
		der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
		harness.Must(t, err)
		cert, err := x509.ParseCertificate(der)
		harness.Must(t, err)
		return cert, key
	}
	ca, caKey := issue("company", nil, nil)
	leaf, key := issue("server", ca, caKey)
	return testCA{encodePEM("CERTIFICATE", ca.Raw), tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key}}
}

// serveVerdicts reports for each TLS client whether it accepted the CA's certificate.
func serveVerdicts(t *testing.T, ca testCA) (url string, verdicts <-chan bool) {
	listener, err := tls.Listen("tcp", "127.0.0.1:0",
		&tls.Config{Certificates: []tls.Certificate{ca.leaf}, NextProtos: []string{"h2", "http/1.1"}})
	harness.Must(t, err)
	t.Cleanup(func() { listener.Close() })
	results := make(chan bool, 1024)
	go func() {
		for range cap(results) {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, err := conn.Read(make([]byte, 1))
				results <- err == nil
			}()
		}
	}()
	return "https://" + listener.Addr().String(), results
}

// A tlsClient returns the arguments and variables that make chorad connect to the URL.
type tlsClient struct {
	caFlag string
	dial   func(url string) (args, env []string)
}

func listBackups(env ...string) ([]string, []string) {
	return []string{"backup", "list", "--backup-url", "s3://bucket/prefix"}, append([]string{
		"AWS_REGION=local", "AWS_EC2_METADATA_DISABLED=true", "HOME=/nonexistent", "no_proxy=", "NO_PROXY=",
		"https_proxy=", "HTTPS_PROXY=", "AWS_CA_BUNDLE=", "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret"}, env...)
}

var tlsClients = map[string]tlsClient{
	"peer": {"--peer-trusted-ca-file", func(url string) ([]string, []string) {
		return []string{"--initial-cluster", "default=http://localhost:2380,other=" + url}, nil
	}},
	"discovery": {"--discovery-cacert", func(url string) ([]string, []string) {
		return []string{"--discovery-token", "t", "--discovery-endpoints", url, "--discovery-insecure-transport=false"}, nil
	}},
	"command": {"--cacert", func(url string) ([]string, []string) {
		return []string{"doctor", "--endpoints", url}, nil
	}},
	"s3": {"--backup-s3-ca-file", func(url string) ([]string, []string) {
		return listBackups("AWS_ENDPOINT_URL_S3=" + url)
	}},
	"credentials": {"", func(url string) ([]string, []string) {
		return listBackups("AWS_ENDPOINT_URL_S3=http://127.0.0.1:1", "AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY=",
			"AWS_CONTAINER_CREDENTIALS_FULL_URI="+url)
	}},
	"proxy": {"", func(url string) ([]string, []string) {
		return listBackups("AWS_ENDPOINT_URL_S3=https://127.0.0.1:1", "https_proxy="+url)
	}},
}

// launchClient starts chorad as that client of a new server. Members use the default ports,
// so the test needs its own network.
func launchClient(t *testing.T, name string, ca testCA, env []string, flags ...string) (*harness.Server, <-chan bool) {
	url, verdicts := serveVerdicts(t, ca)
	args, own := tlsClients[name].dial(url)
	s := harness.New(t, harness.Options{Bare: true, Args: append(args, flags...),
		Env: slices.Concat([]string{"SSL_CERT_FILE=", "SSL_CERT_DIR=", "GRPC_DEFAULT_SSL_ROOTS_FILE_PATH="}, own, env)})
	harness.Must(t, s.Launch())
	return s, verdicts
}

// pipeWith returns the path of a pipe that holds the text, like the shell's <(command).
func pipeWith(t *testing.T, text string) string {
	r, w, err := os.Pipe()
	harness.Must(t, err)
	t.Cleanup(func() { r.Close() })
	_, err = w.WriteString(text)
	harness.Must(t, errors.Join(err, w.Close()))
	return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), r.Fd())
}

func nextVerdict(t *testing.T, s *harness.Server, verdicts <-chan bool) bool {
	t.Helper()
	select {
	case verdict := <-verdicts:
		return verdict
	case <-time.After(harness.Patience()):
		t.Fatalf("no handshake has ended\n%s", s.LogTail(10))
		return false
	}
}

func expectTrust(t *testing.T, want bool, name string, ca testCA, env []string, flags ...string) {
	t.Helper()
	s, verdicts := launchClient(t, name, ca, env, flags...)
	defer s.Kill()
	if got := nextVerdict(t, s, verdicts); got != want {
		t.Errorf("%s with %v %v: trusted is %v, want %v", name, env, flags, got, want)
	}
}

// writeJunk fills a directory with entries that hold no usable CA.
func writeJunk(t *testing.T, dir string) {
	in := func(name string) string { return filepath.Join(dir, name) }
	harness.WriteFile(t, in("a-text"), "-----BEGIN CERTIFICATE-----\n\x00\xff", 0o644)
	harness.WriteFile(t, in("a-malformed.pem"), encodePEM("CERTIFICATE", []byte("\x30\x03\x02\x01\x01")), 0o644)
	harness.WriteFile(t, in("a-same-name.pem"), newTestCA(t).pem, 0o644)
	harness.WriteFile(t, in("a-huge"), "", 0o644)
	harness.Must(t, errors.Join(os.Truncate(in("a-huge"), 1<<36), syscall.Mkfifo(in("a-fifo"), 0o644),
		os.Mkdir(in("a-directory"), 0o755), os.Symlink("nowhere", in("a-dangling")),
		os.Symlink("a-loop", in("a-loop")), os.Symlink("/dev/zero", in("a-device"))))
}

// The host's CAs are replaced by an empty directory, in the test's mount namespace.
const withoutHostCAs = "mount -t tmpfs none /etc/ssl/certs"

func TestSystemCAs(t *testing.T) {
	if !inOwnNetwork(t, withoutHostCAs) {
		return
	}
	inFile, inDir, inDefault, unknown := newTestCA(t), newTestCA(t), newTestCA(t), newTestCA(t)
	dir := harness.TempDir(t)
	file := harness.WriteFile(t, filepath.Join(harness.TempDir(t), "ca.pem"),
		"-----BEGIN CERTIFICATE-----\ntruncated\n"+inFile.pem, 0o644)
	harness.WriteFile(t, filepath.Join(dir, "company"), inDir.pem, 0o644)
	harness.WriteFile(t, "/etc/ssl/certs/company.pem", inDefault.pem, 0o644)
	writeJunk(t, dir)
	writeJunk(t, "/etc/ssl/certs")
	variables := []string{"SSL_CERT_FILE=" + file, "SSL_CERT_DIR=/nonexistent::" + dir}
	otherCA := harness.WriteFile(t, filepath.Join(harness.TempDir(t), "other.pem"), unknown.pem, 0o644)

	for name, client := range tlsClients {
		expectTrust(t, true, name, inFile, variables)
		expectTrust(t, true, name, inDir, variables)
		expectTrust(t, true, name, inDefault, []string{"SSL_CERT_FILE=/etc/ssl/certs/a-fifo"})
		expectTrust(t, true, name, inFile, []string{"SSL_CERT_FILE=" + pipeWith(t, inFile.pem)})
		expectTrust(t, false, name, unknown, variables)
		if client.caFlag != "" {
			expectTrust(t, false, name, inFile, variables, client.caFlag, otherCA)
			expectTrust(t, false, name, inDefault, nil, client.caFlag, otherCA)
		}
	}
	expectTrust(t, false, "peer", inDefault, variables)
	// The CA file is the S3 server's, not the proxy's.
	expectTrust(t, true, "proxy", inFile, variables, "--backup-s3-ca-file", otherCA)
}

func TestOtherSourcesOfCAs(t *testing.T) {
	if !inOwnNetwork(t, withoutHostCAs) {
		return
	}
	system, own := newTestCA(t), newTestCA(t)
	dir := harness.TempDir(t)
	file := harness.WriteFile(t, filepath.Join(dir, "own.pem"), own.pem, 0o644)
	harness.WriteFile(t, "/etc/ssl/certs/ca-certificates.crt", system.pem, 0o644)
	profile := harness.WriteFile(t, filepath.Join(harness.TempDir(t), "config"), "[default]\nca_bundle = "+file+"\n", 0o644)

	for _, c := range []struct {
		client, variable string
		keepsSystem      bool
	}{
		{"s3", "AWS_CA_BUNDLE=" + file, false},
		{"s3", "AWS_CONFIG_FILE=" + profile, true},
		{"command", "GRPC_DEFAULT_SSL_ROOTS_FILE_PATH=" + file, true},
		{"command", "GRPC_SYSTEM_SSL_ROOTS_DIR=" + dir, true},
	} {
		expectTrust(t, true, c.client, own, []string{c.variable})
		expectTrust(t, c.keepsSystem, c.client, system, []string{c.variable})
	}
	expectTrust(t, false, "command", system, []string{"GRPC_DEFAULT_SSL_ROOTS_FILE_PATH=" + file, "GRPC_NOT_USE_SYSTEM_SSL_ROOTS=1"})
	// Variables for a private CA must not cut off a public service.
	for _, name := range []string{"s3", "command"} {
		expectTrust(t, true, name, system, []string{"SSL_CERT_FILE=" + file, "SSL_CERT_DIR=" + dir})
	}
}

func TestSystemCAIsInstalledLater(t *testing.T) {
	if !inOwnNetwork(t, "") {
		return
	}
	ca, dir := newTestCA(t), harness.TempDir(t)
	s, verdicts := launchClient(t, "peer", ca, []string{"SSL_CERT_DIR=" + dir})
	if nextVerdict(t, s, verdicts) {
		t.Fatal("an unknown CA is trusted")
	}
	harness.WriteFile(t, filepath.Join(dir, "company.pem"), ca.pem, 0o644)
	harness.Await(t, "the new CA to be trusted", func() bool { return nextVerdict(t, s, verdicts) })
}

// The doctor calls gRPC and fetches /metrics, and the member verifies its certificate.
func TestDoctorUsesSystemCAs(t *testing.T) {
	t.Parallel()
	ca, dir := newTestCA(t), harness.TempDir(t)
	der, err := x509.MarshalPKCS8PrivateKey(ca.leaf.PrivateKey)
	harness.Must(t, err)
	key := harness.WriteFile(t, filepath.Join(dir, "key"), encodePEM("PRIVATE KEY", der), 0o600)
	cert := harness.WriteFile(t, filepath.Join(dir, "cert"), encodePEM("CERTIFICATE", ca.leaf.Certificate[0]), 0o644)
	env := []string{"SSL_CERT_DIR=" + filepath.Dir(harness.WriteFile(t, filepath.Join(dir, "cas/company"), ca.pem, 0o644))}
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{ca.leaf}}
	config.RootCAs.AppendCertsFromPEM([]byte(ca.pem))
	s := harness.Start(t, harness.Options{ClientTLS: config, Env: env,
		Args: []string{"--cert-file", cert, "--key-file", key, "--client-cert-auth"}})

	patience := harness.Patience().String()
	got := harness.Command(t, 5*harness.Patience(), "", env, harness.Chorad(t), "doctor", "--endpoints", s.ClientURL,
		"--cert", cert, "--key", key, "--dial-timeout", patience, "--command-timeout", patience)
	if got.Code == 1 || strings.Contains(got.Stdout, "/metrics") {
		t.Errorf("a check could not run: %+v", got)
	}
}
