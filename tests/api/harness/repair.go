package harness

// Damages a member's store, and waits for its repair.

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func AwaitRepairs(t *testing.T, s *Server, n int) {
	t.Helper()
	AwaitMetric(t, s, "chorad_store_repairs_total", n)
}

func AwaitSources(t *testing.T, cluster *Cluster) {
	t.Helper()
	for _, s := range cluster.Members {
		if !Eventually(Patience(), func() bool {
			text, _ := os.ReadFile(filepath.Join(s.DataDir, "member/repair/peers"))
			return bytes.Count(text, []byte("peerURLs")) == 2
		}) {
			t.Fatalf("%s has not saved its sources", s.Name)
		}
	}
}

func RepairValue(key string) string { return "value of " + key + " to be damaged" }

// StoreKey returns once the members read the key from their files rather than from
// memory: a later write has been flushed too, and no further write moves the page.
func StoreKey(t *testing.T, client *clientv3.Client, key string, members ...*Server) {
	t.Helper()
	// The padding gives the value pages of its own, which are never copied.
	for _, name := range []string{key, key + "/next"} {
		MustCall(t)(client.Put(Context(t), name, RepairValue(name)+strings.Repeat(".", 5000)))
		for _, s := range members {
			if !Eventually(Patience(), func() bool {
				data, _ := os.ReadFile(StoreFileOf(s))
				return bytes.Contains(data, []byte(RepairValue(name)))
			}) {
				t.Fatalf("%s has not flushed %s", s.Name, name)
			}
		}
	}
}

func FlipText(t *testing.T, path, text string) {
	t.Helper()
	data, err := os.ReadFile(path)
	at := bytes.Index(data, []byte(text))
	if at < 0 {
		t.Fatalf("%s does not contain %q: %v", path, text, err)
	}
	FlipBit(t, path, int64(at))
}

func DamageKey(t *testing.T, s *Server, key string) {
	t.Helper()
	FlipText(t, StoreFileOf(s), RepairValue(key))
}

// DamageStopped also removes the index checkpoint, so that startup reads every record.
func DamageStopped(t *testing.T, s *Server, key string) {
	t.Helper()
	s.Kill()
	DamageKey(t, s, key)
	if err := os.RemoveAll(filepath.Join(s.DataDir, "member/kv/index")); err != nil {
		t.Fatal(err)
	}
}

func RequireRepairedValue(t *testing.T, client *clientv3.Client, key string) {
	t.Helper()
	got, err := client.Get(Context(t), key)
	if err != nil || len(got.Kvs) != 1 ||
		!strings.HasPrefix(string(got.Kvs[0].Value), RepairValue(key)) {
		t.Fatalf("%s: %.200v, %v", key, got, err)
	}
}

// DamageAfterSnapshot stops a member and damages a record that its WAL cannot replace.
// The cluster must run with ShortLog.
func DamageAfterSnapshot(t *testing.T, s *Server) {
	t.Helper()
	client := NewClient(t, s)
	StoreKey(t, client, "key", s)
	for i := range 120 {
		MustCall(t)(client.Put(Context(t), "filler", fmt.Sprint(i)))
	}
	AwaitLogs(t, "saved snapshot", s)
	StoreKey(t, client, "after", s)
	DamageStopped(t, s, "key")
}

// CrashBetweenRenames interrupts the repair of a stopped member with a damaged store.
func CrashBetweenRenames(t *testing.T, s *Server) {
	t.Helper()
	CrashAtRename(t, s, "member/kv", "FAULTIO_ARM="+filepath.Join(s.DataDir, "member/kv.damaged"))
	if PathExists(filepath.Join(s.DataDir, "member/kv")) {
		t.Fatal("the crash came before the first rename")
	}
	RequireDamagedCopy(t, s)
}

func RequireDamagedCopy(t *testing.T, s *Server) {
	t.Helper()
	kept, err := os.ReadFile(filepath.Join(s.DataDir, "member/kv.damaged/data.mdb"))
	if !bytes.Contains(kept, []byte("r"+RepairValue("key")[1:])) {
		t.Fatalf("member/kv.damaged lacks the damaged record (read error: %v)", err)
	}
}
