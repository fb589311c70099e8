// Package memberrestore tests "backup restore" and "snapshot restore" in a member's environment.
package memberrestore

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

const autoRejoin = "--auto-rejoin=true"

// site is a cluster with a continuous backup.
type site struct {
	*harness.Cluster
	t     *testing.T
	first *harness.Server
	flags []string // of every member, as --name=value
	url   string
}

func startSite(t *testing.T, count int, flags ...string) *site {
	t.Helper()
	url := "file://" + filepath.Join(harness.TempDir(t), "backup")
	flags = append(flags, "--backup-url="+url, "--backup-segment-interval=50ms", "--bcrypt-cost=4",
		"--initial-cluster-token=site")
	cluster := harness.StartCluster(t, harness.Options{Args: flags}, make([]string, count)...)
	return &site{cluster, t, cluster.Members[0], flags, url}
}

// settings returns the member's flags as variables.
func (s *site) settings(m *harness.Server) []string {
	env := []string{"ETCD_NAME=" + m.Name, "ETCD_DATA_DIR=" + m.DataDir, "ETCD_INITIAL_CLUSTER=" + m.Cluster,
		"ETCD_INITIAL_ADVERTISE_PEER_URLS=" + m.PeerURL}
	for _, flag := range s.flags {
		name, value, _ := strings.Cut(flag[2:], "=")
		env = append(env, "ETCD_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))+"="+value)
	}
	return env
}

// inside runs chorad in the member's environment, as "docker compose run" does.
func (s *site) inside(m *harness.Server, args ...string) harness.Result {
	s.t.Helper()
	return run(s.t, s.settings(m), args...)
}

func run(t *testing.T, env []string, args ...string) harness.Result {
	t.Helper()
	return harness.Command(t, 2*time.Minute, "", env, harness.Chorad(t), args...)
}

// put sets the key "k", and returns the revision.
func (s *site) put(value string) int64 {
	s.t.Helper()
	var result harness.Result
	harness.Await(s.t, "a write", func() bool {
		result = s.first.Etcdctl("put", "k", value, "-w", "json")
		return result.Code == 0
	})
	return decode[struct{ Header struct{ Revision int64 } }](s.t, result.Stdout).Header.Revision
}

func (s *site) backUp(flags ...string) {
	s.t.Helper()
	run(s.t, nil, append([]string{"backup", "now", "--endpoints", s.first.Endpoint}, flags...)...).Expect(s.t, 0, "is stored")
}

func (s *site) saveSnapshot(flags ...string) string {
	s.t.Helper()
	file := filepath.Join(harness.TempDir(s.t), "backup.db")
	s.first.Etcdctl(append([]string{"snapshot", "save", file}, flags...)...).Expect(s.t, 0, "")
	return file
}

func (s *site) loseVolumes() {
	s.Kill()
	for _, m := range s.Members {
		harness.Must(s.t, os.RemoveAll(m.DataDir))
	}
}

// startWith starts all members, and requires that each reads this value of "k".
func (s *site) startWith(value string) {
	s.t.Helper()
	harness.Must(s.t, s.Run())
	s.require(value)
}

func (s *site) require(value string) {
	s.t.Helper()
	for _, m := range s.Members {
		var result harness.Result
		harness.Await(s.t, "a read", func() bool {
			result = m.Etcdctl("get", "k", "--print-value-only")
			return result.Code == 0
		})
		result.Expect(s.t, 0, "^"+value+"\n")
	}
}

func decode[T any](t *testing.T, text string) (out T) {
	t.Helper()
	harness.Must(t, json.Unmarshal([]byte(text), &out))
	return out
}

func oldData(m *harness.Server) []string {
	found, _ := filepath.Glob(filepath.Join(m.DataDir, "before-restore-*"))
	return found
}

// listTree returns each path below the directory, with the sizes of files.
func listTree(t *testing.T, dir string) (paths []string) {
	t.Helper()
	harness.Must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			path = fmt.Sprint(path, " ", info.Size())
		}
		paths = append(paths, path)
		return err
	}))
	return paths
}

func requireTree(t *testing.T, dir string, want []string) {
	t.Helper()
	if got := listTree(t, dir); !slices.Equal(got, want) {
		t.Fatalf("the files have changed from\n%q\nto\n%q", want, got)
	}
}
