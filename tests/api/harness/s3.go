package harness

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

// The only account of an S3 server, and its only bucket.
const (
	S3AccessKey = "AKIDCHORADTEST"
	S3SecretKey = "secret/of+the=test4Xq9"
	S3Region    = "eu-test-1"
	S3Bucket    = "backups"
)

// S3 is a versitygw server on loopback, behind a proxy that injects faults.
type S3 struct {
	*S3Proxy
	Endpoint  string // the proxy's URL
	BucketDir string // each object is a file below this directory
	t         testing.TB
}

// StartS3 starts a server with an empty bucket. It ends with the test.
func StartS3(t testing.TB) *S3 {
	t.Helper()
	dir := TempDir(t)
	data, metadata := filepath.Join(dir, "objects"), filepath.Join(dir, "metadata")
	s := &S3{BucketDir: filepath.Join(data, S3Bucket), t: t}
	for _, path := range []string{s.BucketDir, metadata} {
		if err := os.MkdirAll(path, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	address := fmt.Sprintf("127.0.0.1:%d", FreePorts(t, 1)[0])
	Start(t, Options{Binary: Tool(t, "versitygw"), Bare: true,
		HTTPURL: "http://" + address, Ready: 3 * Patience(),
		Args: []string{address, data, metadata, S3Region, S3AccessKey, S3SecretKey}})
	s.S3Proxy = newS3Proxy(address)
	front := s.listen()
	front.Start()
	s.Endpoint = front.URL
	return s
}

func (s *S3) listen() *httptest.Server {
	front := httptest.NewUnstartedServer(s.S3Proxy)
	front.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.t.Cleanup(func() {
		front.CloseClientConnections()
		front.Close()
	})
	return front
}

// ListenTLS adds an HTTPS endpoint, and returns its URL and a file with its CA.
func (s *S3) ListenTLS() (endpoint, caFile string) {
	front := s.listen()
	front.StartTLS()
	caFile = filepath.Join(TempDir(s.t), "ca.pem")
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw})
	if err := os.WriteFile(caFile, ca, 0o600); err != nil {
		s.t.Fatal(err)
	}
	return front.URL, caFile
}

// Env is the environment in which chorad uses this server and no other, whatever
// the test process has inherited. Entries of `overrides` take precedence.
func (s *S3) Env(overrides ...string) []string {
	return append([]string{
		"AWS_ENDPOINT_URL_S3=" + s.Endpoint,
		"AWS_REGION=" + S3Region,
		"AWS_ACCESS_KEY_ID=" + S3AccessKey,
		"AWS_SECRET_ACCESS_KEY=" + S3SecretKey,
		"AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull,
		"AWS_CONFIG_FILE=" + os.DevNull,
		"AWS_SESSION_TOKEN=", "AWS_PROFILE=", "AWS_DEFAULT_PROFILE=", "AWS_CA_BUNDLE=", "no_proxy=*",
		"AWS_WEB_IDENTITY_TOKEN_FILE=", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=",
		"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI=", "AWS_CONTAINER_CREDENTIALS_FULL_URI=",
		"AWS_ENDPOINT_URL_STS=" + s.Endpoint,
		"AWS_EC2_METADATA_SERVICE_ENDPOINT=" + s.Endpoint, "AWS_EC2_METADATA_DISABLED=",
	}, overrides...)
}

// URL is the value of --backup-url for a prefix in the bucket.
func (s *S3) URL(prefix string) string { return "s3://" + S3Bucket + "/" + prefix }
