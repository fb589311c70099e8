package harness

// Waits for the uploads of a member.

import (
	"encoding/json"
	"fmt"
	"os"
	"testing"
	"time"
)

type UploadStatus struct {
	State, History, Error string
	LagEntries            int64 `json:"lag_entries"`
	Gaps, Conflicts       int
}

func (a Archive) FromEnd(suffix string, n int) string {
	names := a.Objects(suffix)
	return names[len(names)-n]
}

func (a Archive) Flip(object string) {
	data := a.Read(object)
	data[len(data)/2]++
	Succeeds(0, os.WriteFile(a.Path(object), data, 0o600))
}

func AwaitUpload(t *testing.T, s *Server, holds func(UploadStatus) bool) UploadStatus {
	t.Helper()
	var status struct{ Backup UploadStatus }
	client := s.HTTP(5 * time.Second)
	defer client.CloseIdleConnections()
	if !Eventually(Patience(), func() bool {
		response, err := client.Get(s.PeerURL + "/chorad/status")
		if err != nil {
			return false
		}
		defer response.Body.Close()
		status.Backup = UploadStatus{}
		return json.NewDecoder(response.Body).Decode(&status) == nil && holds(status.Backup)
	}) {
		t.Fatalf("%s has the backup status %+v\n%s", s.Name, status.Backup, s.LogTail(25))
	}
	return status.Backup
}

func UploadCaughtUp(status UploadStatus) bool { return status.State == "ok" && status.LagEntries == 0 }

// RequireUploaded requires that the backup has one range, whose end has the member's HashKV.
func RequireUploaded(t *testing.T, a Archive, s *Server, flags ...string) {
	t.Helper()
	client := NewClient(t, s)
	revision := a.Put(t, client, "last", "write")
	want := Succeeds(client.HashKV(Context(t), s.Endpoint, revision)).Hash
	if _, got := a.RestoredHash(t, append(flags, "--to-revision", fmt.Sprint(revision))...); got != want {
		t.Fatalf("revision %d: want HashKV %d, got %d", revision, want, got)
	}
	a.Run(t, 0, "0 problem(s)", append([]string{"verify"}, flags...)...)
}
