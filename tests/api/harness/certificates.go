package harness

// Creates certificates, and starts members that require them.

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// TLSFiles are the certificates of one cluster, made by `chorad certs`.
type TLSFiles struct {
	T   *testing.T
	Dir string
	Ca  *x509.Certificate
	Key crypto.Signer
}

func ParseCertificate(t *testing.T, text []byte) *x509.Certificate {
	t.Helper()
	block, _ := pem.Decode(text)
	cert, err := x509.ParseCertificate(block.Bytes)
	Must(t, err)
	return cert
}

func (f *TLSFiles) Path(name string) string { return filepath.Join(f.Dir, name) }

func NewTLSFiles(t *testing.T) *TLSFiles {
	t.Helper()
	f := &TLSFiles{T: t, Dir: filepath.Join(TempDir(t), "certs")}
	binary := Chorad(t)
	if !IsChorad(binary) {
		binary = filepath.Join(Root(), "build", "chorad")
	}
	r := Command(t, Patience(), "", nil, binary, "certs",
		"--out", f.Dir, "--members", "m", "--host", "localhost,127.0.0.1")
	if r.Code != 0 {
		t.Fatalf("chorad certs: %+v", r)
	}
	pair, err := tls.LoadX509KeyPair(f.Path("ca.pem"), f.Path("ca.key"))
	if err != nil {
		t.Fatal(err)
	}
	f.Key = pair.PrivateKey.(crypto.Signer)
	if f.Ca, err = x509.ParseCertificate(pair.Certificate[0]); err != nil {
		t.Fatal(err)
	}
	return f
}

func WriteTLSFile(t *testing.T, path, kind string, der []byte) {
	t.Helper()
	text := pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// Issue makes name.pem and name.key, of a client named so and signed by the
// authority, as `change` wants it to differ.
func (f *TLSFiles) Issue(name string, change func(c *x509.Certificate)) {
	f.T.Helper()
	serial, _ := rand.Int(rand.Reader, big.NewInt(1<<62))
	cert := &x509.Certificate{SerialNumber: serial,
		Subject:     pkix.Name{CommonName: name},
		NotBefore:   time.Now().Add(-time.Hour),
		NotAfter:    time.Now().Add(time.Hour),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	if change != nil {
		change(cert)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		f.T.Fatal(err)
	}
	der, err := x509.CreateCertificate(rand.Reader, cert, f.Ca, &key.PublicKey,
		f.Key)
	if err != nil {
		f.T.Fatal(err)
	}
	WriteTLSFile(f.T, f.Path(name+".pem"), "CERTIFICATE", der)
	der, err = x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		f.T.Fatal(err)
	}
	WriteTLSFile(f.T, f.Path(name+".key"), "PRIVATE KEY", der)
}

// Client is how a client with that certificate comes, "" for none.
func (f *TLSFiles) Client(name string) *tls.Config {
	f.T.Helper()
	pool := x509.NewCertPool()
	pool.AddCert(f.Ca)
	config := &tls.Config{RootCAs: pool}
	if name == "" {
		return config
	}
	pair, err := tls.LoadX509KeyPair(f.Path(name+".pem"), f.Path(name+".key"))
	if err != nil {
		f.T.Fatal(err)
	}
	// Shown whatever authorities the server names.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (
		*tls.Certificate, error) {
		return &pair, nil
	}
	return config
}

// Args are the flags of a server that demands certificates.
func (f *TLSFiles) Args(more ...string) []string {
	return append([]string{"--cert-file", f.Path("m/server.pem"), "--key-file",
		f.Path("m/server.key"), "--trusted-ca-file", f.Path("ca.pem"),
		"--client-cert-auth"}, more...)
}

// StartTLS starts a server whose clients come by TLS, with those flags; how it
// is it tells on a port for metrics, without.
func StartTLS(t *testing.T, binary string, args ...string) *Server {
	t.Helper()
	metrics := fmt.Sprintf("http://127.0.0.1:%d", FreePorts(t, 1)[0])
	s := New(t, Options{Binary: binary, HTTPURL: metrics,
		Args: append([]string{"--listen-metrics-urls", metrics}, args...)})
	s.ClientURL = "https://" + s.Endpoint
	if err := s.Run(); err != nil {
		t.Fatalf("start %s: %v\n%s", s.Binary, err, s.LogTail(30))
	}
	return s
}

func NewTLSClient(t *testing.T, s *Server,
	config *tls.Config) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{s.ClientURL},
		DialTimeout: Patience(), TLS: config, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// PeerArgs are the flags of a member that shows name.pem and demands
// certificates of the authority.
func (f *TLSFiles) PeerArgs(name string, more ...string) []string {
	return append([]string{"--peer-cert-file", f.Path(name + ".pem"),
		"--peer-key-file", f.Path(name + ".key"), "--peer-trusted-ca-file",
		f.Path("ca.pem"), "--peer-client-cert-auth"}, more...)
}

// EnableAuthOverTLS switches auth on, with alice, who may do all with her own key.
func EnableAuthOverTLS(t *testing.T, f *TLSFiles, s *Server) {
	t.Helper()
	client := NewTLSClient(t, s, f.Client("client"))
	auth := pb.NewAuthClient(client.ActiveConnection())
	ctx := Context(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"root", "alice"} {
		_, err := auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: name,
			Password: "x"})
		check(err)
		_, err = auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: name})
		check(err)
		_, err = auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{
			User: name, Role: name})
		check(err)
	}
	_, err := auth.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{
		Name: "alice", Perm: &authpb.Permission{Key: []byte("alice"),
			PermType: authpb.READWRITE}})
	check(err)
	_, err = auth.AuthEnable(ctx, &pb.AuthEnableRequest{})
	check(err)
}
