package harness

// Finds, copies, delays and changes a member's files.

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// CopyDir copies a directory with its files' holes.
func CopyDir(t *testing.T, from, to string) {
	t.Helper()
	out, err := exec.Command("cp", "-r", "--sparse=always", "--reflink=auto",
		from, to).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// SmallDisk mounts a file system of its own for the test.
func SmallDisk(t *testing.T, megabytes int) string {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("mounting a small file system takes root")
	}
	dir := TempDir(t)
	err := syscall.Mount("tmpfs", dir, "tmpfs", 0,
		fmt.Sprintf("size=%dm", megabytes))
	if err != nil {
		t.Skipf("mounting a small file system: %v", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return dir
}

func EmptyMembers(t *testing.T, members ...*Server) {
	t.Helper()
	for _, s := range members {
		s.Kill()
		if err := os.RemoveAll(s.DataDir); err != nil {
			t.Fatal(err)
		}
	}
}

func StoreFileOf(s *Server) string {
	return filepath.Join(s.DataDir, "member/kv/data.mdb")
}

// DelaySyncs prepares members that have not started yet. While the returned function has
// switched a member on, each of its syncs under member/FOLDER takes the delay.
func DelaySyncs(t *testing.T, folder string, delay time.Duration, members ...*Server) (
	slow func(s *Server, on bool)) {
	t.Helper()
	library := FaultLibrary(t)
	dir := TempDir(t)
	for _, s := range members {
		s.SetEnv("LD_PRELOAD="+library,
			"FAULTIO_MATCH="+s.DataDir+"/member/"+folder, "FAULTIO_OP=fsync",
			"FAULTIO_NTH=1", "FAULTIO_STICKY=1",
			fmt.Sprint("FAULTIO_DELAY_MS=", delay.Milliseconds()),
			"FAULTIO_ARM="+filepath.Join(dir, s.Name))
	}
	return func(s *Server, on bool) {
		t.Helper()
		var err error
		if on {
			err = os.WriteFile(filepath.Join(dir, s.Name), nil, 0o600)
		} else {
			err = os.Remove(filepath.Join(dir, s.Name))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func StartWithDelay(t *testing.T, folder string, delay time.Duration, args ...string) (
	cluster *Cluster, slow func(s *Server, on bool)) {
	t.Helper()
	cluster = NewCluster(t, Options{Args: args}, ThreeMembers...)
	slow = DelaySyncs(t, folder, delay, cluster.Members...)
	if err := cluster.Run(); err != nil {
		t.Fatal(err)
	}
	return cluster, slow
}

// VolumeOf is the directory that holds the data directory and a separate WAL directory.
func VolumeOf(s *Server) string { return filepath.Dir(s.DataDir) }

func SeparateWALOf(s *Server) string { return filepath.Join(VolumeOf(s), "wal") }

func PathExists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func WALDirOf(s *Server) string {
	if PathExists(SeparateWALOf(s)) {
		return SeparateWALOf(s)
	}
	return filepath.Join(s.DataDir, "member/wal")
}

// WALDirFlag is empty for a member without a separate WAL directory.
func WALDirFlag(s *Server) []string {
	if PathExists(SeparateWALOf(s)) {
		return []string{"--wal-dir", SeparateWALOf(s)}
	}
	return nil
}

func FirstSegmentOf(s *Server) string {
	return filepath.Join(WALDirOf(s), "0000000000000000-0000000000000000.wal")
}

// ForEachWALDir runs a test without and with --wal-dir. One of the two, selected by the
// test's name and the seed, is left to the release tier.
func ForEachWALDir(t *testing.T, test func(t *testing.T, separate bool)) {
	selected := (uint64(crc32.ChecksumIEEE([]byte(t.Name())))+Seed(t))%2 == 0
	for name, separate := range map[string]bool{"default WAL": false, "separate WAL": true} {
		RunParallel(t, name, func(t *testing.T) {
			if separate != selected {
				ReleaseOnly(t)
			}
			test(t, separate)
		})
	}
}

func EmptyVolume(t *testing.T, s *Server) {
	t.Helper()
	EmptyMembers(t, s)
	if wal := SeparateWALOf(s); PathExists(wal) {
		Must(t, errors.Join(os.RemoveAll(wal), os.Mkdir(wal, 0o700)))
	}
}

// KeepsFiles returns a check that the files have not been deleted. They may have moved.
func KeepsFiles(t *testing.T, paths ...string) (check func()) {
	t.Helper()
	var files []*os.File
	for _, path := range paths {
		file, err := os.Open(path)
		MustCall(t)(file, err)
		t.Cleanup(func() { file.Close() })
		files = append(files, file)
	}
	return func() {
		t.Helper()
		for _, file := range files {
			info, err := file.Stat()
			MustCall(t)(info, err)
			if info.Sys().(*syscall.Stat_t).Nlink == 0 {
				t.Fatalf("%s was deleted", file.Name())
			}
		}
	}
}

func RequireDataInLost(t *testing.T, s *Server) {
	t.Helper()
	wal := filepath.Join(s.DataDir, "lost/member/wal")
	if PathExists(SeparateWALOf(s)) {
		wal = filepath.Join(SeparateWALOf(s), "lost")
	}
	segments, _ := filepath.Glob(filepath.Join(wal, "*.wal"))
	if len(segments) == 0 || !PathExists(filepath.Join(s.DataDir, "lost/member/kv/data.mdb")) {
		t.Fatalf("%s has not kept its store and WAL in lost/", s.Name)
	}
}

func IdentityTextOf(s *Server) string {
	text, _ := os.ReadFile(filepath.Join(WALDirOf(s), "identity"))
	return string(text)
}

func AwaitHistoryID(t *testing.T, s *Server) {
	t.Helper()
	AwaitCondition(t, s, "it saves its history ID", func() bool {
		text := IdentityTextOf(s)
		return strings.Contains(text, " history=") && !strings.Contains(text, " history=0 ")
	})
}

// AwaitHistory waits until each member has saved the history ID that the first leader chooses.
func AwaitHistory(t *testing.T, cluster *Cluster) *Cluster {
	t.Helper()
	for _, s := range cluster.Members {
		AwaitHistoryID(t, s)
	}
	return cluster
}

// ForgetHistoryID makes a stopped member look as if it had never learned the ID.
func ForgetHistoryID(t *testing.T, s *Server) {
	t.Helper()
	history := regexp.MustCompile(`history=\w+ term=\w+|crc=\w+\n|first=1 `)
	for _, dir := range []string{WALDirOf(s), filepath.Join(s.DataDir, "member/kv")} {
		path := filepath.Join(dir, "identity")
		text, err := os.ReadFile(path)
		MustCall(t)(text, err)
		text = history.ReplaceAllFunc(text, func(field []byte) []byte {
			if field[0] != 'h' {
				return nil
			}
			return []byte("history=0 term=0")
		})
		text = fmt.Appendf(text, "crc=%08x\n", crc32.Checksum(text, crc32.MakeTable(crc32.Castagnoli)))
		Must(t, os.WriteFile(path, text, 0o600))
	}
}

// FlipBit changes one bit of the byte at the offset.
func FlipBit(t *testing.T, path string, offset int64) {
	t.Helper()
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var b [1]byte
	if _, err = file.ReadAt(b[:], offset); err == nil {
		b[0] ^= 4
		_, err = file.WriteAt(b[:], offset)
	}
	if err != nil {
		t.Fatal(err)
	}
}
