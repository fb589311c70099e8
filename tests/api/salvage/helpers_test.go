// Package salvage tests restores from a member's own files, and copies of a running member.
package salvage

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

const (
	command  = "chorad snapshot restore --skip-hash-check"
	database = "member/kv/data.mdb"
)

// call calls the JSON gateway.
func call(t *testing.T, s *harness.Server, path, body string, response any) {
	t.Helper()
	client := s.HTTP(harness.Patience())
	defer client.CloseIdleConnections()
	r, err := client.Post(s.ClientURL+"/v3/"+path, "application/json", strings.NewReader(body))
	harness.Must(t, err)
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s", path, r.Status)
	}
	harness.Must(t, json.NewDecoder(r.Body).Decode(response))
}

func encode(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// fill writes the keys from first to before end, one revision each.
func fill(t *testing.T, s *harness.Server, first, end, size int) {
	t.Helper()
	value := encode(strings.Repeat("v", size))
	for i := first; i < end; i++ {
		call(t, s, "kv/put", fmt.Sprintf(`{"key":%q,"value":%q}`, encode(fmt.Sprint("key", i)), value), &struct{}{})
	}
}

// flush returns once the database has all writes.
func flush(t *testing.T, s *harness.Server) {
	t.Helper()
	call(t, s, "maintenance/hash", "{}", &struct{}{})
}

func requireKeys(t *testing.T, s *harness.Server, count, revision int) {
	t.Helper()
	var got struct {
		Header struct {
			Revision int `json:",string"`
		}
		Count int `json:",string"`
	}
	call(t, s, "kv/range", fmt.Sprintf(`{"key":%q,"range_end":%q,"count_only":true}`, encode("key"), encode("kez")), &got)
	if got.Count != count || got.Header.Revision != revision {
		t.Fatalf("want %d keys at revision %d, got %+v", count, revision, got)
	}
}

func chorad(t *testing.T, args ...string) harness.Result {
	t.Helper()
	return harness.Run(t, harness.Chorad(t), args...)
}

// restore creates the data directory of a member that has not run.
func restore(t *testing.T, source string, to *harness.Server, args ...string) harness.Result {
	t.Helper()
	return chorad(t, append([]string{"snapshot", "restore", "--skip-hash-check", source, "--data-dir", to.DataDir,
		"--name", to.Name, "--initial-cluster", to.Cluster, "--initial-advertise-peer-urls", to.PeerURL}, args...)...)
}

// requireRestored restores and starts a member that must have the keys of fill(0, count).
func requireRestored(t *testing.T, source string, count int, output string) {
	t.Helper()
	s := harness.New(t, harness.Options{})
	restore(t, source, s).Expect(t, 0, fmt.Sprintf("(?s)restored revision %d .*%s", count+1, output))
	s.Restart(t)
	requireKeys(t, s, count, count+1)
	s.Kill()
}

func requireNoStart(t *testing.T, s *harness.Server, advice string) {
	t.Helper()
	harness.Must(t, s.Launch())
	harness.Await(t, "the exit", func() bool { return !s.Alive() })
	lines := strings.Split(strings.TrimSpace(s.Log()), "\n")
	if last := lines[len(lines)-1]; !strings.Contains(last, advice) {
		t.Fatalf("the error does not name %q: %s", advice, last)
	}
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	harness.Must(t, err)
	return data
}

func save(t *testing.T, data []byte) string {
	t.Helper()
	return harness.WriteFile(t, filepath.Join(harness.TempDir(t), "saved"), string(data), 0o400)
}

// fingerprint covers the names, modification times and contents of all files.
func fingerprint(t *testing.T, dir string) string {
	t.Helper()
	sum := sha256.New()
	harness.Must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		harness.Must(t, err)
		fmt.Fprintln(sum, path, info.ModTime(), info.Size())
		if info.Mode().IsRegular() && info.Size() < 8<<20 {
			sum.Write(read(t, path))
		}
		return nil
	}))
	return string(sum.Sum(nil))
}

func firstSegment(walDir string) string {
	return filepath.Join(walDir, "0000000000000000-0000000000000000.wal")
}
