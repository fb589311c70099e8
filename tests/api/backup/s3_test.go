package backup

// Backups to a real S3 server: multipart uploads, paged listings, TLS and credentials.

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// s3Archive is a backup location in an S3 server.
type s3Archive struct {
	*harness.S3
	files harness.Archive // the server's directory, to follow the backup without requests
	env   []string
}

func newS3Archive(t *testing.T) *s3Archive {
	const prefix = "prod/a b+c:d" // these characters need SigV4's encoding
	s3 := harness.StartS3(t)
	return &s3Archive{s3, harness.Archive(filepath.Join(s3.BucketDir, prefix)),
		s3.Env("ETCD_BACKUP_URL=" + s3.URL(prefix))}
}

// run runs `chorad backup` and checks its exit status and output.
func (a *s3Archive) run(t *testing.T, code int, want string, args ...string) harness.Result {
	t.Helper()
	got := harness.Command(t, 3*time.Minute, "", a.env, harness.Chorad(t), append([]string{"backup"}, args...)...)
	if got.Code != code || !strings.Contains(got.Stdout+got.Stderr, want) {
		t.Fatalf("backup %v: want status %d and %q, got %d\n%s%s", args, code, want,
			got.Code, got.Stdout, got.Stderr)
	}
	return got
}

// restoredHash restores without raising the revision, and returns the result's HashKV.
func (a *s3Archive) restoredHash(t *testing.T, args ...string) (harness.ArchiveRestored, uint32) {
	t.Helper()
	dir := filepath.Join(harness.TempDir(t), "data")
	defer os.RemoveAll(dir)
	got := a.run(t, 0, "", append([]string{"restore", "-w", "json", "--data-dir", dir, "--bump-revision", "0"}, args...)...)
	return harness.DecodeOutput[harness.ArchiveRestored](t, got.Stdout),
		harness.DecodeOutput[struct{ Hash uint32 }](t, harness.MustRunChorad(t, "hashkv", dir, "-w", "json")).Hash
}

// injectOnce applies each listed fault to one request of its operation, in order.
func (a *s3Archive) injectOnce(faults map[string][]harness.S3Fault) {
	a.Inject(func(operation string) (fault harness.S3Fault) {
		if rest := faults[operation]; len(rest) > 0 {
			fault, faults[operation] = rest[0], rest[1:]
		}
		return fault
	})
}

func TestBackupS3MultipartAndPaging(t *testing.T) {
	t.Parallel()
	a := newS3Archive(t)
	s := harness.Start(t, harness.Options{})
	client := harness.NewClient(t, s)
	value := make([]byte, 1<<20)
	for i := range 18 { // more than one part, and incompressible
		harness.Succeeds(rand.Read(value))
		harness.Succeeds(client.Put(harness.Context(t), fmt.Sprint("key", i), string(value)))
	}
	s.Kill()

	a.injectOnce(map[string][]harness.S3Fault{
		"CreateMultipartUpload":   {harness.S3Unavailable, harness.S3ErrorIn200},
		"UploadPart":              {harness.S3LoseResponse, harness.S3Healthy, harness.S3CutRequest},
		"CompleteMultipartUpload": {harness.S3LoseResponse},
		"PutObject":               {harness.S3LoseResponse},
	})
	s.SetEnv(a.env...)
	s.SetArgs("--backup-segment-interval", "50ms")
	s.Restart(t)
	client = harness.NewClient(t, s)
	revision := a.files.Put(t, client, "last", "value")
	want := harness.Succeeds(client.HashKV(harness.Context(t), s.Endpoint, revision)).Hash
	if n := a.Injected(harness.S3LoseResponse); n != 3 {
		t.Errorf("%d responses were lost, want 3: the base was not a multipart upload", n)
	}
	if strings.Contains(s.Log(), "already exists") || harness.Metric(t, s, "chorad_backup_conflicts_total") != 0 ||
		len(a.files.Objects(".db.zst")) != 1 {
		t.Errorf("a lost response was taken for a conflict or a failure:\n%s", s.LogTail(20))
	}
	s.Kill()

	for i := range 1000 { // they fill the first page
		a.files.Write(fmt.Sprintf("-other/%04d", i), nil)
	}
	a.injectOnce(map[string][]harness.S3Fault{
		"ListObjectsV2": {harness.S3Healthy, harness.S3CutResponse},
		"GetObject":     {harness.S3CutResponse, harness.S3Healthy, harness.S3CutResponse, harness.S3Unavailable},
	})
	if got, hash := a.restoredHash(t); got.Revision != revision || hash != want {
		t.Errorf("restored revision %d with hash %d, want %d with %d", got.Revision, hash, revision, want)
	}
	if n := a.Injected(harness.S3CutResponse); n != 3 {
		t.Errorf("%d responses were cut, want 3", n)
	}
}

func TestBackupS3TLSAndCredentials(t *testing.T) {
	t.Parallel()
	const wrongSecret, token = "wrong-secret-7Hq2", "session-token-3Zr8"
	a := newS3Archive(t)
	endpoint, caFile := a.ListenTLS()
	file := filepath.Join(harness.TempDir(t), "credentials")
	rotate := func(secret, token string) {
		harness.Must(t, os.WriteFile(file+".new", fmt.Appendf(nil, "[backup]\r\naws_access_key_id = %s\r\n"+
			"aws_secret_access_key = %s\r\naws_session_token = %s\r\n", harness.S3AccessKey, secret, token), 0o600))
		harness.Must(t, os.Rename(file+".new", file))
	}
	rotate(wrongSecret, "")
	a.env = append(a.env, "ETCD_BACKUP_S3_ENDPOINT="+endpoint, "ETCD_BACKUP_S3_CREDENTIALS_FILE="+file,
		"AWS_PROFILE=backup")
	output := a.run(t, 1, "AWS_CA_BUNDLE", "list").Stderr
	if a.Requests("") != 0 {
		t.Error("a request was sent to a server with an unknown CA")
	}
	a.env = append(a.env, "AWS_CA_BUNDLE="+caFile)
	output += a.run(t, 1, "SignatureDoesNotMatch", "list").Stderr

	s := harness.Start(t, harness.Options{Env: a.env,
		Args: []string{"--backup-segment-interval", "50ms", "--log-level", "debug"}})
	if !s.WaitLog("check the credentials", harness.Patience()) {
		t.Fatal("the member does not report the wrong credentials")
	}
	rotate(wrongSecret, token)
	output += a.run(t, 1, "HTTP 4", "list").Stderr
	rotate(harness.S3SecretKey, "")
	a.files.Put(t, harness.NewClient(t, s), "key", "value")
	output += a.run(t, 0, "revisions", "list").Stdout
	a.InjectAlways(harness.S3ClockSkew)
	output += a.run(t, 1, "synchronize the clocks", "list").Stderr

	_, metrics := harness.ClientPage(s, "/metrics")
	for _, secret := range []string{harness.S3AccessKey, harness.S3SecretKey, wrongSecret, token} {
		if strings.Contains(output+metrics+s.Log(), secret) {
			t.Errorf("the output, the metrics or the server log contain %q", secret)
		}
	}
}
