package layouts

import (
	"os"
	"path/filepath"
	"testing"

	"chorad.tests/api/harness"
)

// The store's disk is prepared before the import. etcd then runs again, so a second import
// replaces that store.
func TestImport(t *testing.T) {
	forLayouts(t, allLayouts(), func(t *testing.T, l layout) {
		etcd, chorad := harness.Tool(t, "etcd"), harness.Chorad(t)
		s := harness.Start(t, harness.Options{Binary: etcd})
		s.Etcdctl("put", "first", "kept").Expect(t, 0, "OK")
		s.Shutdown(t)
		requireKept := l.arrange(t, s.DataDir)
		switchTo := func(binary string) {
			t.Helper()
			s.SetBinary(binary)
			s.Restart(t)
			s.Etcdctl("get", "first").Expect(t, 0, "kept")
		}
		switchTo(chorad)
		s.Shutdown(t)

		for _, frozen := range glob(t, s.DataDir, "member/snap/db.frozen") {
			harness.Must(t, os.Rename(frozen, filepath.Join(s.DataDir, "member/snap/db")))
		}
		switchTo(etcd)
		s.Etcdctl("put", "second", "kept").Expect(t, 0, "OK")
		s.Shutdown(t)
		switchTo(chorad)
		s.Etcdctl("get", "second").Expect(t, 0, "kept")
		requireKept()
		if len(glob(t, s.DataDir, "member/kv.stale/data.mdb"))+len(glob(t, s.DataDir, "member/kv/kv.stale/data.mdb")) != 1 {
			t.Error("want one copy of the earlier store")
		}
	})
}
