package hostrestore

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

func TestUndoUsesTheHostsBackup(t *testing.T) {
	t.Parallel()
	m1 := harness.StartManaged(t, 1, "--backup-url", "file://"+harness.Memory(t)+"/backup")[0]
	put(m1, "/app/config")
	backUpNow(m1)
	// The time must share no mark of the backup with the writes before and after it.
	time.Sleep(150 * time.Millisecond)
	good := time.Now().UTC().Format("2006-01-02T15:04:05.000Z")
	time.Sleep(150 * time.Millisecond)
	m1.Etcdctl("del", "/app/config").Expect(t, 0, "1")
	backUpNow(m1)

	undo := []string{"undo", "--dir", m1.Dir, "--prefix", "/app/", "--to-time", good, "--yes"}
	harness.Run(t, m1.Binary, append(undo, "--backup-url", "file://"+harness.Memory(t))...).Expect(t, 1, "")
	// The log before a new base is uploaded with the next segment.
	var result harness.Result
	harness.Await(t, "the backup has no gap", func() bool {
		result = harness.Run(t, m1.Binary, undo...)
		return !strings.Contains(result.Stderr, "in a gap")
	})
	result.Expect(t, 0, `\(from the store\)`)
	m1.Etcdctl("get", "/app/config", "--print-value-only").Expect(t, 0, "^value")
}

func TestRestoresKeepTheAuditLog(t *testing.T) {
	t.Parallel()
	m1 := harness.StartManaged(t, 1)[0]
	put(m1, "kept")
	snapshot := saveSnapshot(m1)
	mistake := put(m1, "mistake")
	harness.ShutdownManaged(m1)
	restore(m1, "--from", snapshot)
	harness.Run(t, m1.Binary, "history", "--dir", m1.Dir, "mistake").
		Expect(t, 0, fmt.Sprintf(`\(%d\) .* member:m1.* put +mistake`, mistake))
	harness.ShutdownManaged(m1)

	// The offline restore needs an otherwise empty directory. A member whose audit log has
	// been turned off still knows the folder.
	data := harness.Memory(t)
	harness.Must(t, os.Rename(filepath.Join(m1.Dir, "data", "audit"), data+"/audit"))
	harness.Run(t, m1.Binary, "snapshot", "restore", snapshot, "--data-dir", data).Expect(t, 0, "")
	_, err := os.Stat(data + "/audit/puts.log")
	harness.Must(t, err)
	if s := harness.Start(t, harness.Options{DataDir: data}); strings.Contains(s.Log(), "found invalid file") {
		t.Error("the member warns about the audit log")
	}
}
