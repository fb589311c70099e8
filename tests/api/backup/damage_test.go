package backup

// Damaged backups are never restored, and retention removes only what has expired.

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func TestRestoreRefusesDamage(t *testing.T) {
	t.Parallel()
	sound := harness.NewArchive(t)
	s, client := archivedMember(t, sound)
	early := sound.Put(t, client, "a", "first")
	middle := sound.SegmentOf(t, sound.Put(t, client, "b", "second"))
	last := sound.SegmentOf(t, sound.Put(t, client, "c", "third"))
	want := harness.Succeeds(client.HashKV(harness.Context(t), s.Endpoint, 0)).Hash
	s.Kill()
	base, manifest := sound.Objects(".zst")[0], sound.Objects(".manifest")[0]

	flip := func(a harness.Archive, object string) string {
		data := a.Read(object)
		data[len(data)*2/3] ^= 4
		a.Write(object, data)
		return object
	}
	truncate := func(a harness.Archive, object string) string {
		data := a.Read(object)
		a.Write(object, data[:len(data)-1])
		return object
	}
	for name, damage := range map[string]func(a harness.Archive) (named string){
		"missing segment":    func(a harness.Archive) string { a.Remove(middle); return last },
		"altered segment":    func(a harness.Archive) string { return flip(a, middle) },
		"truncated segment":  func(a harness.Archive) string { return truncate(a, last) },
		"exchanged segment":  func(a harness.Archive) string { a.Write(middle, a.Read(last)); return middle },
		"altered base":       func(a harness.Archive) string { return flip(a, base) },
		"truncated base":     func(a harness.Archive) string { return truncate(a, base) },
		"truncated manifest": func(a harness.Archive) string { return truncate(a, manifest) },
		"base with another SHA-256": func(a harness.Archive) string {
			a.Seal(manifest, a.Envelope(manifest).Add(harness.EnvelopeDigest, 1))
			return base
		},
		"another HashKV": func(a harness.Archive) string {
			return a.Seal(manifest, a.Envelope(manifest).Add(harness.EnvelopeHash, 1))
		},
		"another revision": func(a harness.Archive) string {
			e := a.Envelope(last)
			a.Remove(last)
			return a.Seal(last, e.Add(harness.EnvelopeRevision, 1).Add(e.BodyOffset()-16, 1))
		},
		"another previous term": func(a harness.Archive) string {
			e := a.Envelope(last)
			return a.Seal(last, e.Add(harness.EnvelopePrevious, 1-e.Get(harness.EnvelopePrevious)))
		},
		"forked log": func(a harness.Archive) string { return a.OverlappingCopy(t, middle, "second", "SECOND") },
		"recorded gap": func(a harness.Archive) string {
			e := a.Envelope(last)[:harness.EnvelopeHeader]
			a.Remove(last)
			clear(e[harness.EnvelopePrevious:])
			return a.Seal(strings.TrimSuffix(last, "log")+"gap", e.Add(harness.EnvelopeKind, 1))
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := sound.CopyTo(harness.NewArchive(t))
			named := damage(a)
			a.Refuses(t, named)
			a.Run(t, 3, named, "verify")
			if markers := a.Objects(".verified"); len(markers) > 0 {
				t.Fatalf("marked as verified: %v", markers)
			}
		})
	}
	t.Run("state before a gap", func(t *testing.T) {
		a := sound.CopyTo(harness.NewArchive(t))
		a.Remove(middle)
		a.Run(t, 0, "a segment is missing before "+last, "list")
		if got, _ := a.RestoredHash(t, "--to-index", fmt.Sprint(a.Newest(t).Ranges[0].To.Index)); got.Revision != early {
			t.Fatalf("%+v", got)
		}
	})
	t.Run("interrupted restore", func(t *testing.T) {
		s := harness.New(t, harness.Options{})
		harness.Archive(s.DataDir).Write("member.tmp/kv/data.mdb", []byte("partial"))
		if s.Run() == nil || !strings.Contains(s.Log(), "unfinished restore") {
			t.Fatal("the member started without its data")
		}
		sound.RestoreInto(t, s)
		s.Restart(t)
		harness.RequireKey(t, s, "c")
	})
	t.Run("equal overlap", func(t *testing.T) {
		a := sound.CopyTo(harness.NewArchive(t))
		a.OverlappingCopy(t, middle, "", "")
		if _, hash := a.RestoredHash(t); hash != want {
			t.Fatalf("want HashKV %d, got %d", want, hash)
		}
	})
	t.Run("newer format", func(t *testing.T) {
		a := sound.CopyTo(harness.NewArchive(t))
		a.Refuses(t, a.Seal(last, a.Envelope(last).Add(harness.EnvelopeVersion, 1))+": it has format 2")
		newer := strings.Replace(last, ".v1.", ".v2.", 1)
		harness.Must(t, os.Rename(a.Path(last), a.Path(newer)))
		a.Refuses(t, newer)
		a.Run(t, 1, newer, "verify")
		a.Run(t, 1, newer, "prune")
	})
}

func TestRestoreAfterPruning(t *testing.T) {
	t.Parallel()
	a := harness.NewArchive(t)
	s, client := archivedMember(t, a, "--backup-base-interval", "1s", "--backup-retention", "0")
	var revision int64
	grow := func(bases int) harness.ArchiveHistory {
		return a.Await(t, func(h harness.ArchiveHistory) bool {
			revision = a.Put(t, client, fmt.Sprint("key", revision), "value")
			return len(h.Bases) >= bases
		})
	}
	grow(2)
	a.Run(t, 0, "", "verify", "--newest")
	grow(len(a.Newest(t).Bases) + 3)
	want := harness.Succeeds(client.HashKV(harness.Context(t), s.Endpoint, 0)).Hash
	s.Kill()
	before := a.Newest(t)
	newest := before.Bases[len(before.Bases)-1]
	t.Run("etcdutl restores a base", func(t *testing.T) {
		file := harness.Archive(harness.TempDir(t))
		file.Write("base.db", harness.PipeThrough(t, a.Read(newest.Object), "zstd", "-d"))
		etcd := harness.New(t, harness.Options{Binary: harness.Tool(t, "etcd")})
		if got := etcdutl(t, "snapshot", "restore", file.Path("base.db"), "--data-dir", etcd.DataDir,
			"--initial-cluster", etcd.Cluster, "--initial-advertise-peer-urls", etcd.PeerURL); got.Code != 0 {
			t.Fatal(got.Stderr)
		}
		harness.Must(t, etcd.Run())
		got := harness.Succeeds(harness.NewClient(t, etcd).HashKV(harness.Context(t), etcd.Endpoint, 0))
		_, hash := a.RestoredHash(t, "--to-index", fmt.Sprint(newest.Index))
		if got.HashRevision != newest.Revision || got.Hash != hash {
			t.Fatalf("want HashKV %d at %d, etcd has %+v", hash, newest.Revision, got)
		}
	})

	// Another history, two locations nested in this one, and a stranger's file.
	own := a.Objects("")
	foreign := []string{before.History + "/log/notes.txt"}
	a.Write(foreign[0], nil)
	for _, object := range own {
		for _, name := range []string{"0000000000000001" + object[16:], "nested/" + object,
			before.History + "/" + object} {
			a.Write(name, a.Read(object))
			foreign = append(foreign, name)
		}
	}
	all := a.Objects("")
	prune := []string{"prune", "--history", before.History, "--backup-retention"}
	a.Run(t, 0, "removed 0", append(prune, "1h")...)
	a.Run(t, 0, "removed 0", append(prune, "0")...)
	a.Run(t, 0, "would remove", append(prune, "1ms", "--dry-run")...)
	if !slices.Equal(all, a.Objects("")) {
		t.Fatal("objects were removed too early")
	}
	a.Run(t, 0, "removed", append(prune, "1ms")...)
	for _, name := range foreign {
		a.Remove(name)
	}
	after := a.Newest(t)
	if len(after.Bases) != 2 || after.Bases[0].Verified == nil || after.Bases[1].Object != newest.Object ||
		after.Ranges[0].Gap.Cause != "expired" {
		t.Fatalf("want the verified and the newest chain: %+v", after)
	}
	a.Run(t, 0, "2 chain(s) verified, 0 problem(s)", "verify")
	if got, hash := a.RestoredHash(t); got.Revision != revision || hash != want {
		t.Fatalf("want HashKV %d at %d, got %d at %+v", want, revision, hash, got)
	}
	a.Run(t, 0, "removed", append(prune, "1ms")...)
	if bases := a.Newest(t).Bases; len(bases) != 1 || bases[0].Object != newest.Object {
		t.Fatalf("a newer verified chain releases the old one: %+v", bases)
	}
}
