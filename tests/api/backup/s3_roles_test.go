package backup

// Backups with a role instead of keys, and to a server without If-None-Match.

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func TestBackupS3Roles(t *testing.T) {
	t.Parallel()
	a := newS3Archive(t)
	roles := harness.StartS3Roles(t)
	a.env = append(a.env, "AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY=",
		"AWS_EC2_METADATA_SERVICE_ENDPOINT="+roles.URL, "AWS_ENDPOINT_URL_STS="+roles.URL)
	output := a.run(t, 1, "--backup-s3-instance-role", "list").Stderr
	if n := roles.Requests.Load(); n != 0 {
		t.Errorf("%d requests for instance metadata without the flag", n)
	}

	s := harness.Start(t, harness.Options{Env: a.env,
		Args: []string{"--backup-s3-instance-role", "--backup-segment-interval", "50ms", "--log-level", "debug"}})
	revision := a.files.Put(t, harness.NewClient(t, s), "key", "value")
	if n := roles.Requests.Load(); n != 3 {
		t.Errorf("the member made %d requests for instance metadata, want 3 for all its stores", n)
	}

	token := filepath.Join(harness.TempDir(t), "token")
	harness.Must(t, os.WriteFile(token, []byte(harness.S3RoleToken+"\n"), 0o600))
	base := a.env
	for _, env := range [][]string{
		{"AWS_WEB_IDENTITY_TOKEN_FILE=" + token, "AWS_ROLE_ARN=" + harness.S3RoleARN},
		{"AWS_CONTAINER_CREDENTIALS_FULL_URI=" + roles.URL + "/container", "AWS_CONTAINER_AUTHORIZATION_TOKEN=" + harness.S3RoleToken},
	} {
		a.env = slices.Concat(base, env)
		if got, _ := a.restoredHash(t); got.Revision != revision {
			t.Errorf("%s: restored revision %d, want %d", env[0], got.Revision, revision)
		}
		a.env[len(a.env)-1] += "-wrong"
		output += a.run(t, 1, "HTTP 403 AccessDenied; check the role", "list").Stderr
	}
	for _, secret := range []string{harness.S3AccessKey, harness.S3SecretKey, harness.S3RoleToken} {
		if strings.Contains(output+s.Log(), secret) {
			t.Errorf("the output or the server log contain %q", secret)
		}
	}
}

func TestBackupCommandsAcceptServerBooleans(t *testing.T) {
	t.Parallel()
	for code, values := range map[int]string{1: "1 t T TRUE true True 0 f F FALSE false False", 128: "yes tRUE"} {
		for _, value := range strings.Fields(values) {
			got := harness.Command(t, harness.Patience(), "", []string{"ETCD_BACKUP_S3_UNCONDITIONAL_WRITES=" + value},
				harness.Chorad(t), "backup", "list", "--backup-url", "file://"+harness.TempDir(t))
			if got.Code != code { // 1: the location is empty
				t.Errorf("%s: want status %d, got %+v", value, code, got)
			}
		}
	}
}

func TestBackupS3UnconditionalWrites(t *testing.T) {
	t.Parallel()
	a := newS3Archive(t)
	a.RejectsConditions.Store(true)
	s := harness.Start(t, harness.Options{Env: a.env})
	if !s.WaitLog("set --backup-s3-unconditional-writes", harness.Patience()) {
		t.Fatalf("the member does not name the flag:\n%s", s.LogTail(20))
	}
	client := harness.NewClient(t, s)
	value := make([]byte, 1<<20)
	for i := range 17 { // more than one part, and incompressible
		harness.Succeeds(rand.Read(value))
		harness.Succeeds(client.Put(harness.Context(t), fmt.Sprint("key", i), string(value)))
	}
	s.Kill()

	a.injectOnce(map[string][]harness.S3Fault{"CompleteMultipartUpload": {harness.S3LoseResponse}})
	s.SetArgs("--backup-s3-unconditional-writes", "--backup-segment-interval", "50ms")
	s.Restart(t)
	client = harness.NewClient(t, s)
	revision := a.files.Put(t, client, "last", "value")
	want := harness.Succeeds(client.HashKV(harness.Context(t), s.Endpoint, revision)).Hash
	if got, hash := a.restoredHash(t); got.Revision != revision || hash != want {
		t.Errorf("restored revision %d with hash %d, want %d with %d", got.Revision, hash, revision, want)
	}
	if a.Injected(harness.S3LoseResponse) != 1 || strings.Contains(s.Log(), "already exists") {
		t.Errorf("the base was not a multipart upload, or its retry was a conflict:\n%s", s.LogTail(20))
	}
}
