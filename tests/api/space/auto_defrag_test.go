package space

// --auto-defrag defragments one member at a time and disarms NOSPACE.

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"chorad.tests/api/harness"
)

const (
	autoDefragStarted  = "starting automatic defragmentation"
	autoDefragFinished = "finished automatic defragmentation"
)

// autoDefragTime is the time of the only line with that message.
func autoDefragTime(t *testing.T, s *harness.Server, message string) time.Time {
	t.Helper()
	var times []time.Time
	for _, line := range strings.Split(s.Log(), "\n") {
		var entry struct{ Ts, Msg string }
		if json.Unmarshal([]byte(line), &entry) != nil || entry.Msg != message {
			continue
		}
		at, err := time.Parse("2006-01-02T15:04:05.999999Z0700", entry.Ts)
		if err != nil {
			t.Fatal(err)
		}
		times = append(times, at)
	}
	if len(times) != 1 {
		t.Fatalf("%s logged %q %d times", s.Name, message, len(times))
	}
	return times[0]
}

func TestAutoDefragTakesTurnsAndDisarms(t *testing.T) {
	t.Parallel()
	args := append(harness.NewTLSFiles(t).PeerArgs("m/peer"), "--auto-defrag", "--quota-backend-bytes=8388608",
		"--auto-defrag-threshold-megabytes=2")
	cluster := harness.StartCluster(t, harness.Options{PeerScheme: "https", Args: args}, harness.ThreeMembers...)
	lead := harness.Leader(t, cluster)
	down, up := cluster.Others(lead)[0], cluster.Others(lead)[1]
	harness.EnableAuth(t, lead)
	client := rootClient(t, lead)
	first, err := client.Put(harness.Context(t), "kept", "yes")
	if err != nil {
		t.Fatal(err)
	}
	if err := harness.FillStore(t, client, 64); err == nil || !strings.Contains(err.Error(), "space exceeded") {
		t.Fatal(err)
	}
	// Only pages that have reached the file can become unused. The read waits until the
	// member has applied the puts.
	for _, s := range cluster.Members {
		root := rootClient(t, s)
		harness.MustCall(t)(root.Get(harness.Context(t), "kept"))
		harness.FlushStore(t, root.ActiveConnection())
	}
	down.Kill()
	// Nothing was compacted to make room.
	if _, err := client.Get(harness.Context(t), "kept", clientv3.WithRev(first.Header.Revision)); err != nil {
		t.Fatal(err)
	}
	harness.FreeStore(t, client)
	harness.AwaitLogs(t, "--auto-defrag is waiting for a member", lead, up)
	if strings.Contains(lead.Log()+up.Log(), autoDefragStarted) {
		t.Fatal("defragmented while a member was down")
	}

	down.Restart(t)
	harness.AwaitLogs(t, autoDefragFinished, cluster.Members...)
	if !harness.Eventually(harness.Patience(), func() bool {
		_, err = client.Put(harness.Context(t), "after", "yes")
		return err == nil
	}) {
		t.Fatal(err)
	}
	for i, a := range cluster.Members {
		for _, b := range cluster.Members[:i] {
			if autoDefragTime(t, a, autoDefragStarted).Before(autoDefragTime(t, b, autoDefragFinished)) &&
				autoDefragTime(t, b, autoDefragStarted).Before(autoDefragTime(t, a, autoDefragFinished)) {
				t.Errorf("%s and %s defragmented at the same time", a.Name, b.Name)
			}
		}
	}
	status, err := client.Status(harness.Context(t), lead.Endpoint)
	if err != nil || status.DbSize > 4<<20 {
		t.Fatalf("%v, %v", status, err)
	}
	if status.RaftTerm == first.Header.RaftTerm &&
		autoDefragTime(t, lead, autoDefragStarted).Before(autoDefragTime(t, up, autoDefragFinished)) {
		t.Error("the leader went before a follower")
	}
}

func TestAutoDefragThreshold(t *testing.T) {
	t.Parallel()
	threshold := "--auto-defrag-threshold-megabytes=2"
	off := harness.Start(t, harness.Options{Args: []string{threshold}})
	below := harness.Start(t, harness.Options{Args: []string{"--auto-defrag"}})
	above := harness.Start(t, harness.Options{Args: []string{"--auto-defrag", threshold}})
	for _, s := range []*harness.Server{off, below, above} {
		client := harness.NewClient(t, s)
		if err := harness.FillStore(t, client, 16); err != nil {
			t.Fatal(err)
		}
		// Only pages that have reached the file can become unused.
		harness.FlushStore(t, client.ActiveConnection())
		harness.FreeStore(t, client)
	}
	harness.AwaitLogs(t, autoDefragFinished, above)
	if strings.Contains(off.Log()+below.Log(), autoDefragStarted) {
		t.Fatal("defragmented without the flag or below the threshold")
	}
}

func rootClient(t *testing.T, s *harness.Server) *clientv3.Client {
	t.Helper()
	var client *clientv3.Client
	var err error
	if !harness.Eventually(harness.Patience(), func() bool {
		client, err = clientv3.New(clientv3.Config{Endpoints: []string{s.Endpoint},
			DialTimeout: harness.Patience(), Logger: harness.QuietLogger, Username: "root", Password: "secret"})
		return err == nil
	}) {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}
