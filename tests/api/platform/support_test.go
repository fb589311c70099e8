package platform

// Equivalents of helpers in the root folder that only this package needs.

import (
	"encoding/json"
	"path/filepath"
	"testing"

	"chorad.tests/api/harness"
)

type snapshotStatus struct {
	Revision  int64  `json:"revision"`
	TotalKey  int64  `json:"totalKey"`
	TotalSize int64  `json:"totalSize"`
	Version   string `json:"version"`
}

// wantSnapshot wants the member to have been sent a snapshot.
func wantSnapshot(t *testing.T, s *harness.Server) {
	t.Helper()
	if !s.WaitLog("received and saved database snapshot", harness.Patience()) {
		t.Errorf("%s was sent no snapshot", s.Name)
	}
}

func save(t *testing.T, s *harness.Server) string {
	t.Helper()
	file := filepath.Join(harness.TempDir(t), "snapshot.db")
	saved := harness.Command(t, harness.Patience(), "", nil,
		harness.Tool(t, "etcdctl"), "--endpoints", s.Endpoint, "snapshot",
		"save", file)
	if saved.Code != 0 {
		t.Fatalf("snapshot save: %s", saved.Stderr)
	}
	return file
}

// statusOf lets etcdutl check the file, each of its pages included.
func statusOf(t *testing.T, file string) (status snapshotStatus) {
	t.Helper()
	got := harness.Command(t, harness.Patience(), "", nil,
		harness.Tool(t, "etcdutl"), "snapshot", "status", file, "-w", "json")
	if got.Code != 0 {
		t.Fatalf("snapshot status: %s", got.Stderr)
	}
	if err := json.Unmarshal([]byte(got.Stdout), &status); err != nil {
		t.Fatal(err)
	}
	return status
}
