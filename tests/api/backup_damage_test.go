package api

// Damaged backups are never restored, and retention removes only what has expired.

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// segmentOf returns the segment that created the revision.
func (a archive) segmentOf(t *testing.T, revision int64) string {
	for _, segment := range a.objects(".log") {
		if int64(a.envelope(segment).get(envelopeRevision)) >= revision {
			return segment
		}
	}
	t.Fatalf("no segment has revision %d", revision)
	return ""
}

// overlappingCopy stores a segment again, as a second leader would, with `from` replaced.
func (a archive) overlappingCopy(t *testing.T, segment, from, to string) string {
	e := a.envelope(segment)
	body := e.bodyOffset()
	entries := bytes.Replace(pipeThrough(t, e[body:], "zstd", "-d"), []byte(from), []byte(to), 1)
	sum := sha256.Sum256(entries)
	copy(e[envelopeDigest:], sum[:])
	e = append(e[:body], pipeThrough(t, entries, "zstd")...)
	return a.seal(segment, e.add(envelopeTime, 1).add(body-8, 1))
}

func TestRestoreRefusesDamage(t *testing.T) {
	t.Parallel()
	sound := newArchive(t)
	s, client := archivedMember(t, sound)
	early := sound.put(t, client, "a", "first")
	middle := sound.segmentOf(t, sound.put(t, client, "b", "second"))
	last := sound.segmentOf(t, sound.put(t, client, "c", "third"))
	want := succeeds(client.HashKV(timeout(t), s.Endpoint, 0)).Hash
	s.Kill()
	base, manifest := sound.objects(".zst")[0], sound.objects(".manifest")[0]

	flip := func(a archive, object string) string {
		data := a.read(object)
		data[len(data)*2/3] ^= 4
		a.write(object, data)
		return object
	}
	truncate := func(a archive, object string) string {
		data := a.read(object)
		a.write(object, data[:len(data)-1])
		return object
	}
	for name, damage := range map[string]func(a archive) (named string){
		"missing segment":    func(a archive) string { a.remove(middle); return last },
		"altered segment":    func(a archive) string { return flip(a, middle) },
		"truncated segment":  func(a archive) string { return truncate(a, last) },
		"exchanged segment":  func(a archive) string { a.write(middle, a.read(last)); return middle },
		"altered base":       func(a archive) string { return flip(a, base) },
		"truncated base":     func(a archive) string { return truncate(a, base) },
		"truncated manifest": func(a archive) string { return truncate(a, manifest) },
		"base with another SHA-256": func(a archive) string {
			a.seal(manifest, a.envelope(manifest).add(envelopeDigest, 1))
			return base
		},
		"another HashKV": func(a archive) string {
			return a.seal(manifest, a.envelope(manifest).add(envelopeHash, 1))
		},
		"another revision": func(a archive) string {
			e := a.envelope(last)
			a.remove(last)
			return a.seal(last, e.add(envelopeRevision, 1).add(e.bodyOffset()-16, 1))
		},
		"another previous term": func(a archive) string {
			e := a.envelope(last)
			return a.seal(last, e.add(envelopePrevious, 1-e.get(envelopePrevious)))
		},
		"forked log": func(a archive) string { return a.overlappingCopy(t, middle, "second", "SECOND") },
		"recorded gap": func(a archive) string {
			e := a.envelope(last)[:envelopeHeader]
			a.remove(last)
			clear(e[envelopePrevious:])
			return a.seal(strings.TrimSuffix(last, "log")+"gap", e.add(envelopeKind, 1))
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := sound.copyTo(newArchive(t))
			named := damage(a)
			a.refuses(t, named)
			a.run(t, 3, named, "verify")
			if markers := a.objects(".verified"); len(markers) > 0 {
				t.Fatalf("marked as verified: %v", markers)
			}
		})
	}
	t.Run("state before a gap", func(t *testing.T) {
		a := sound.copyTo(newArchive(t))
		a.remove(middle)
		a.run(t, 0, "a segment is missing before "+last, "list")
		if got, _ := a.restoredHash(t, "--to-index", fmt.Sprint(a.newest(t).Ranges[0].To.Index)); got.Revision != early {
			t.Fatalf("%+v", got)
		}
	})
	t.Run("interrupted restore", func(t *testing.T) {
		s := harness.New(t, harness.Options{})
		archive(s.DataDir).write("member.tmp/kv/data.mdb", []byte("partial"))
		if s.Run() == nil || !strings.Contains(s.Log(), "unfinished restore") {
			t.Fatal("the member started without its data")
		}
		sound.restoreInto(t, s)
		s.Restart(t)
		requireKey(t, s, "c")
	})
	t.Run("equal overlap", func(t *testing.T) {
		a := sound.copyTo(newArchive(t))
		a.overlappingCopy(t, middle, "", "")
		if _, hash := a.restoredHash(t); hash != want {
			t.Fatalf("want HashKV %d, got %d", want, hash)
		}
	})
	t.Run("newer format", func(t *testing.T) {
		a := sound.copyTo(newArchive(t))
		a.refuses(t, a.seal(last, a.envelope(last).add(envelopeVersion, 1))+": it has format 2")
		newer := strings.Replace(last, ".v1.", ".v2.", 1)
		harness.Must(t, os.Rename(a.path(last), a.path(newer)))
		a.refuses(t, newer)
		a.run(t, 1, newer, "verify")
		a.run(t, 1, newer, "prune")
	})
}

func TestRestoreAfterPruning(t *testing.T) {
	t.Parallel()
	a := newArchive(t)
	s, client := archivedMember(t, a, "--backup-base-interval", "1s", "--backup-retention", "0")
	var revision int64
	grow := func(bases int) archiveHistory {
		return a.await(t, func(h archiveHistory) bool {
			revision = a.put(t, client, fmt.Sprint("key", revision), "value")
			return len(h.Bases) >= bases
		})
	}
	grow(2)
	a.run(t, 0, "", "verify", "--newest")
	grow(len(a.newest(t).Bases) + 3)
	want := succeeds(client.HashKV(timeout(t), s.Endpoint, 0)).Hash
	s.Kill()
	before := a.newest(t)
	newest := before.Bases[len(before.Bases)-1]
	t.Run("etcdutl restores a base", func(t *testing.T) {
		file := archive(harness.TempDir(t))
		file.write("base.db", pipeThrough(t, a.read(newest.Object), "zstd", "-d"))
		etcd := harness.New(t, harness.Options{Binary: harness.Tool(t, "etcd")})
		if got := etcdutl(t, "snapshot", "restore", file.path("base.db"), "--data-dir", etcd.DataDir,
			"--initial-cluster", etcd.Cluster, "--initial-advertise-peer-urls", etcd.PeerURL); got.Code != 0 {
			t.Fatal(got.Stderr)
		}
		harness.Must(t, etcd.Run())
		got := succeeds(httpClient(t, etcd).HashKV(timeout(t), etcd.Endpoint, 0))
		_, hash := a.restoredHash(t, "--to-index", fmt.Sprint(newest.Index))
		if got.HashRevision != newest.Revision || got.Hash != hash {
			t.Fatalf("want HashKV %d at %d, etcd has %+v", hash, newest.Revision, got)
		}
	})

	// Another history, two locations nested in this one, and a stranger's file.
	own := a.objects("")
	foreign := []string{before.History + "/log/notes.txt"}
	a.write(foreign[0], nil)
	for _, object := range own {
		for _, name := range []string{"0000000000000001" + object[16:], "nested/" + object,
			before.History + "/" + object} {
			a.write(name, a.read(object))
			foreign = append(foreign, name)
		}
	}
	all := a.objects("")
	prune := []string{"prune", "--history", before.History, "--backup-retention"}
	a.run(t, 0, "removed 0", append(prune, "1h")...)
	a.run(t, 0, "removed 0", append(prune, "0")...)
	a.run(t, 0, "would remove", append(prune, "1ms", "--dry-run")...)
	if !slices.Equal(all, a.objects("")) {
		t.Fatal("objects were removed too early")
	}
	a.run(t, 0, "removed", append(prune, "1ms")...)
	for _, name := range foreign {
		a.remove(name)
	}
	after := a.newest(t)
	if len(after.Bases) != 2 || after.Bases[0].Verified == nil || after.Bases[1].Object != newest.Object ||
		after.Ranges[0].Gap.Cause != "expired" {
		t.Fatalf("want the verified and the newest chain: %+v", after)
	}
	a.run(t, 0, "2 chain(s) verified, 0 problem(s)", "verify")
	if got, hash := a.restoredHash(t); got.Revision != revision || hash != want {
		t.Fatalf("want HashKV %d at %d, got %d at %+v", want, revision, hash, got)
	}
	a.run(t, 0, "removed", append(prune, "1ms")...)
	if bases := a.newest(t).Bases; len(bases) != 1 || bases[0].Object != newest.Object {
		t.Fatalf("a newer verified chain releases the old one: %+v", bases)
	}
}
