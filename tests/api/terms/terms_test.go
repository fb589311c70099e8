// Package terms checks that the Raft term never decreases under one cluster ID. Patroni rejects a
// response whose term is lower than one that it has seen.
package terms

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"chorad.tests/api/harness"
)

// put returns the header of a write's response.
func put(t *testing.T, s *harness.Server) *pb.ResponseHeader {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{s.Endpoint}, Logger: zap.NewNop()})
	harness.Must(t, err)
	defer client.Close()
	var response *clientv3.PutResponse
	harness.Await(t, "a put succeeds", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), harness.Patience())
		defer cancel()
		response, err = client.Put(ctx, "key", "value")
		return err == nil
	})
	return response.Header
}

// advance holds two elections, stops the member, and returns the last header that a client saw.
func advance(t *testing.T, s *harness.Server) *pb.ResponseHeader {
	t.Helper()
	for range 2 {
		s.Shutdown(t)
		s.Restart(t)
	}
	defer s.Shutdown(t)
	return put(t, s)
}

func requireHigherTerm(t *testing.T, s *harness.Server, before *pb.ResponseHeader) {
	t.Helper()
	if after := put(t, s); after.ClusterId != before.ClusterId || after.RaftTerm <= before.RaftTerm {
		t.Fatalf("want the same cluster ID and a higher term\nbefore: %v\nafter:  %v", before, after)
	}
}

func saveSnapshot(t *testing.T, s *harness.Server) string {
	t.Helper()
	put(t, s)
	path := filepath.Join(harness.Memory(t), "snapshot.db")
	s.Etcdctl("snapshot", "save", path).Expect(t, 0, "")
	return path
}

func copyDataDir(t *testing.T, s *harness.Server) string {
	t.Helper()
	put(t, s)
	s.Shutdown(t)
	path := filepath.Join(harness.Memory(t), "copy")
	harness.Must(t, os.CopyFS(path, os.DirFS(s.DataDir)))
	s.Restart(t)
	return path
}

// restore replaces the data of a stopped member, and keeps its flags and therefore its IDs.
func restore(t *testing.T, s *harness.Server, tool string, args ...string) {
	t.Helper()
	harness.Must(t, os.RemoveAll(s.DataDir))
	harness.Run(t, tool, append(args, "--data-dir", s.DataDir, "--name", s.Name, "--initial-cluster", s.Cluster,
		"--initial-advertise-peer-urls", s.PeerURL, "--initial-cluster-token", "terms")...).Expect(t, 0, "")
}

func options(args ...string) harness.Options {
	return harness.Options{Args: append(args, "--initial-cluster-token", "terms")}
}

func TestEveryRestoreRaisesTerm(t *testing.T) {
	t.Parallel()
	chorad, url := harness.Chorad(t), "file://"+harness.Memory(t)
	s := harness.Start(t, options("--backup-url", url))
	snapshot, dataDir := saveSnapshot(t, s), copyDataDir(t, s)
	harness.Run(t, chorad, "backup", "now", "--endpoints", s.ClientURL).Expect(t, 0, "is stored")
	s.SetArgs(options().Args...)
	for _, command := range [][]string{
		{chorad, "snapshot", "restore", snapshot},
		{chorad, "snapshot", "restore", snapshot},
		{harness.Tool(t, "etcdutl"), "snapshot", "restore", snapshot},
		{chorad, "snapshot", "restore", "--skip-hash-check", dataDir},
		{chorad, "backup", "restore", "--backup-url", url},
	} {
		t.Log(command)
		before := advance(t, s)
		restore(t, s, command[0], command[1:]...)
		s.Restart(t)
		requireHigherTerm(t, s, before)
	}
}

func TestRecoveryFromOldCopyRaisesTerm(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, options())
	old := copyDataDir(t, s)
	// An increase of the revision restarts the member before its first election.
	for _, flag := range []string{"--bump-revision=0", "--bump-revision=1000", "--force-new-cluster"} {
		before := advance(t, s)
		harness.Must(t, os.RemoveAll(s.DataDir))
		harness.Must(t, os.CopyFS(s.DataDir, os.DirFS(old)))
		if flag == "--force-new-cluster" {
			s.AddArgs(flag)
		} else {
			harness.Run(t, s.Binary, "recover", "apply", "--confirm", flag, "--data-dir", s.DataDir).Expect(t, 0, "")
		}
		s.Restart(t)
		requireHigherTerm(t, s, before)
	}
}

func TestRestoreWithClockBehindSource(t *testing.T) {
	t.Parallel()
	const termOfYear2255 = 900_000_000_000
	s := harness.Start(t, options())
	restoreAndStart := func(snapshot string, sourceTerm uint64) {
		restore(t, s, s.Binary, "snapshot", "restore", snapshot)
		if sourceTerm != 0 {
			harness.WriteFile(t, filepath.Join(s.DataDir, "member/source-term"), fmt.Sprintln(sourceTerm), 0o600)
		}
		s.Restart(t)
	}
	snapshot := saveSnapshot(t, s)
	s.Shutdown(t)
	restoreAndStart(snapshot, termOfYear2255)

	future := saveSnapshot(t, s)
	before := advance(t, s)
	if before.RaftTerm < termOfYear2255 {
		t.Fatalf("the source has only term %d", before.RaftTerm)
	}
	restoreAndStart(future, 0)
	requireHigherTerm(t, s, before)
	s.AwaitLog(t, "the clock is behind")

	// A term that new members would refuse is not carried over.
	s.Shutdown(t)
	restoreAndStart(snapshot, 1<<62)
	if term := put(t, s).RaftTerm; term >= 1<<40 {
		t.Errorf("the restored member has term %d", term)
	}
}

func TestLateRestoredMemberCausesNoElection(t *testing.T) {
	t.Parallel()
	cluster := harness.StartCluster(t, options(), "", "", "")
	first, second, late := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	snapshot := saveSnapshot(t, first)
	before := put(t, first)
	cluster.Kill()

	restore(t, first, first.Binary, "snapshot", "restore", snapshot)
	restore(t, second, harness.Tool(t, "etcdutl"), "snapshot", "restore", snapshot)
	for _, s := range cluster.Members {
		s.AddArgs(harness.SteadyLeader)
	}
	harness.Must(t, first.Launch())
	second.Restart(t)
	requireHigherTerm(t, second, before)
	term := put(t, second).RaftTerm

	restore(t, late, late.Binary, "snapshot", "restore", snapshot)
	late.Restart(t)
	if got := put(t, late).RaftTerm; got != term {
		t.Errorf("the late member changed the term from %d to %d", term, got)
	}

	// A new member starts at term 0, and must accept the leader's term.
	added := cluster.Join("")
	harness.Await(t, "the member is added", func() bool {
		r := first.Etcdctl("member", "add", added.Name, "--peer-urls", added.PeerURL)
		return r.Code == 0 || strings.Contains(r.Stderr, "already exists")
	})
	added.Restart(t)
	requireHigherTerm(t, added, before)
}
