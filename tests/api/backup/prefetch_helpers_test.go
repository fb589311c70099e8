package backup

// Creates archives with many segments, and serves them through harness.DistantStore.

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

func newDistantStore(t *testing.T, a harness.Archive) *harness.DistantStore {
	d := &harness.DistantStore{Archive: a, Segments: a.Objects(".log"),
		Before: func(int, *http.Request) int { return 0 }}
	d.Requests = make([]int, len(d.Segments))
	server := httptest.NewServer(d)
	t.Cleanup(server.Close)
	d.Env = (&harness.S3{Endpoint: server.URL}).Env("ETCD_BACKUP_URL=s3://bucket")
	return d
}

// segmentedMember writes until the archive has that many segments, all after its base.
func segmentedMember(t *testing.T, segments int, args ...string) (harness.Archive, *harness.Server, int64) {
	a := harness.NewArchive(t)
	s, client := archivedMember(t, a, append(args, "--backup-segment-interval", "1ms")...)
	base := a.Newest(t).Bases[0].Index
	for i := 0; len(a.Objects(".log")) <= segments; i++ {
		if i == 100*segments {
			t.Fatal("the member uploads too few segments")
		}
		harness.Succeeds(client.Put(harness.Context(t), fmt.Sprint("/app/", i), "value"))
		time.Sleep(2 * time.Millisecond)
	}
	revision := a.Put(t, client, "/app/last", "value")
	for _, segment := range a.Objects(".log") {
		if int64(a.Envelope(segment).Get(harness.EnvelopeLast)) <= base {
			a.Remove(segment)
		}
	}
	return a.CopyTo(harness.NewArchive(t)), s, revision
}
