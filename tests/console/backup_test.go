package console

import (
	"os"
	"path/filepath"
	"testing"
)

// A follower's Cluster page shows the leader's backup error, and then its recovery.
func TestBackupStatus(t *testing.T) {
	obstacle := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(obstacle, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	members := cluster(t, "--backup-url", "file://"+obstacle+"/backups", "--backup-segment-interval", "100ms")
	leaderFirst(members)
	u := visit(t, members[1], "#/cluster")
	u.until(`document.querySelector(".backup .dot.bad") && document.querySelector(".backup p.bad")?.innerText.includes("/backups")`)
	shoot(u, "failing")
	if err := os.Remove(obstacle); err != nil {
		t.Fatal(err)
	}
	u.until(`document.querySelector(".backup .dot.ok") && /Last base\s+\d/.test(document.querySelector(".backup").innerText)`)
	shoot(u, "ok")
}
