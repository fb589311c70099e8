package harness

// Starts and crashes members, and waits for their states.

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const AutoRejoinFlag = "--auto-rejoin"

const RejoinedLog = "rejoined the cluster"

const NoQuorumLog = "no other member is the leader"

// LaunchMembers starts them with empty server logs, so that AwaitLogs sees only
// this run.
func LaunchMembers(t *testing.T, members ...*Server) {
	t.Helper()
	for _, s := range members {
		if err := os.WriteFile(s.LogPath, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := s.Launch(); err != nil {
			t.Fatal(err)
		}
	}
}

func AwaitLogs(t *testing.T, text string, members ...*Server) {
	t.Helper()
	for _, s := range members {
		if !s.WaitLog(text, Patience()) {
			t.Fatalf("%s did not log %q\n%s", s.Name, text, s.LogTail(20))
		}
	}
}

func RequireMemberCount(t *testing.T, client *clientv3.Client, n int) {
	t.Helper()
	list, err := client.MemberList(Context(t))
	if err != nil || len(list.Members) != n {
		t.Fatalf("want %d members: %v, %v", n, list, err)
	}
}

// RequireRejoined waits until the members have rejoined, and the cluster consists of
// voters that all have the key.
func RequireRejoined(t *testing.T, cluster *Cluster, key string,
	members ...*Server) {
	t.Helper()
	AwaitLogs(t, RejoinedLog, members...)
	for _, s := range cluster.Members {
		RequireKey(t, s, key)
	}
	list, err := NewClient(t, members[0]).MemberList(Context(t))
	if err != nil || len(list.Members) != len(cluster.Members) {
		t.Fatalf("%v, %v", list, err)
	}
	for _, m := range list.Members {
		if m.IsLearner {
			t.Fatalf("%s is a learner", m.Name)
		}
	}
	SameHashes(t, cluster)
}

func RequireMember(t *testing.T, at *Server, id uint64, want bool) {
	t.Helper()
	list, err := NewClient(t, at).MemberList(Context(t), clientv3.WithSerializable())
	if err != nil {
		t.Fatal(err)
	}
	found := false
	for _, m := range list.Members {
		found = found || m.ID == id
	}
	if found != want {
		t.Fatalf("%x is listed: %v; members: %v", id, found, list.Members)
	}
}

func RequireStartupFailure(t *testing.T, s *Server, texts ...string) {
	t.Helper()
	select {
	case <-s.Exited():
	case <-time.After(Patience()):
		t.Fatalf("%s still runs\n%s", s.Name, s.LogTail(20))
	}
	if s.ExitError() == nil {
		t.Errorf("%s exited with status 0", s.Name)
	}
	for _, text := range texts {
		AwaitLogs(t, text, s)
	}
}

// RunWithKey starts three members, which then know each other and have the key "before".
func RunWithKey(t *testing.T, cluster *Cluster, separateWAL bool) *Cluster {
	t.Helper()
	for _, s := range cluster.Members {
		if separateWAL {
			Must(t, os.Mkdir(SeparateWALOf(s), 0o700))
			s.AddArgs(WALDirFlag(s)...)
		}
	}
	Must(t, cluster.Run())
	AwaitSources(t, cluster)
	PutOnce(t, cluster.Members[0], "before")
	RequireVoters(t, cluster, "before")
	return cluster
}

// CrashAtCall runs a stopped member, and kills it before its first call `op` on a path that
// contains `match`. `env` has further settings of libfaultio.
func CrashAtCall(t *testing.T, s *Server, op, match string, env ...string) {
	t.Helper()
	s.SetEnv(append(env, "LD_PRELOAD="+FaultLibrary(t), "FAULTIO_OP="+op, "FAULTIO_NTH=1",
		"FAULTIO_KILL=1", "FAULTIO_MATCH="+match)...)
	LaunchMembers(t, s)
	s.SetEnv()
	if status := AwaitExitStatus(t, s); status != -1 {
		t.Fatalf("%s exited with status %d before the %s\n%s", s.Name, status, op, s.LogTail(10))
	}
}

// CrashAtRename is CrashAtCall for a rename to `target` in the data directory.
func CrashAtRename(t *testing.T, s *Server, target string, env ...string) {
	t.Helper()
	CrashAtCall(t, s, "rename", filepath.Join(s.DataDir, target), env...)
}

func AwaitClientPort(t *testing.T, s *Server) {
	t.Helper()
	AwaitCondition(t, s, "it listens", func() bool {
		conn, err := net.Dial("tcp", s.Endpoint)
		return err == nil && conn.Close() == nil
	})
}

// AwaitStatusResponse waits until a member with data has started, with or without a quorum.
func AwaitStatusResponse(t *testing.T, s *Server) {
	t.Helper()
	AwaitClientPort(t, s)
	AwaitCondition(t, s, "it responds to Status", func() bool {
		_, err := MemberStatus(s)
		return err == nil
	})
}

func PassesProbe(s *Server, path string) bool {
	status, _ := ClientPage(s, path)
	return status == http.StatusOK
}

// LeaveOneWithoutLeader kills the members and restarts the first.
func LeaveOneWithoutLeader(t *testing.T, members []*Server) {
	t.Helper()
	for _, s := range members {
		s.Kill()
	}
	LaunchMembers(t, members[0])
	AwaitStatusResponse(t, members[0])
}

// AwaitExitStatus returns -1 if a signal has killed the member.
func AwaitExitStatus(t *testing.T, s *Server) int {
	t.Helper()
	AwaitCondition(t, s, "it exits", func() bool { return !s.Alive() })
	var exit *exec.ExitError
	if errors.As(s.ExitError(), &exit) {
		return exit.ExitCode()
	}
	return 0
}

// awaitVoters waits until `at` lists every member as a voter, and none of the IDs `gone`.
func awaitVoters(t *testing.T, cluster *Cluster, at *Server, gone ...uint64) {
	t.Helper()
	client := NewClient(t, at)
	var last string
	exited := func(s *Server) bool { return !s.Alive() }
	listed := Eventually(Patience(), func() bool {
		if slices.ContainsFunc(cluster.Members, exited) {
			return true
		}
		list, err := client.MemberList(Context(t), clientv3.WithSerializable())
		if err != nil {
			last = err.Error()
			return false
		}
		last = fmt.Sprint(list.Members)
		for _, m := range list.Members {
			if m.IsLearner || slices.Contains(gone, m.ID) {
				return false
			}
		}
		return len(list.Members) == len(cluster.Members)
	})
	if i := slices.IndexFunc(cluster.Members, exited); i >= 0 {
		s := cluster.Members[i]
		t.Fatalf("%s has exited with status %d\n%s", s.Name, AwaitExitStatus(t, s), s.LogTail(10))
	}
	if !listed {
		t.Fatalf("want %d voters without %d, but %s lists %s", len(cluster.Members), gone, at.Name, last)
	}
}

// RequireVoters checks that all members run, vote and have the key.
func RequireVoters(t *testing.T, cluster *Cluster, key string) {
	t.Helper()
	for _, s := range cluster.Members {
		AwaitCondition(t, s, "it is ready", func() bool { return !s.Alive() || PassesProbe(s, "/readyz") })
		awaitVoters(t, cluster, s)
		RequireKey(t, s, key)
	}
}

// RequireNewID waits until the member has rejoined under an ID other than `old`.
func RequireNewID(t *testing.T, cluster *Cluster, s *Server, old uint64, key string) {
	t.Helper()
	awaitVoters(t, cluster, cluster.Others(s)[0], old)
	RequireVoters(t, cluster, key)
	SameHashes(t, cluster)
}
