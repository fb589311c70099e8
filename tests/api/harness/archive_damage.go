package harness

// Changes the objects of a backup.

import (
	"bytes"
	"crypto/sha256"
	"testing"
)

// SegmentOf returns the segment that created the revision.
func (a Archive) SegmentOf(t *testing.T, revision int64) string {
	for _, segment := range a.Objects(".log") {
		if int64(a.Envelope(segment).Get(EnvelopeRevision)) >= revision {
			return segment
		}
	}
	t.Fatalf("no segment has revision %d", revision)
	return ""
}

// OverlappingCopy stores a segment again, as a second leader would, with `from` replaced.
func (a Archive) OverlappingCopy(t *testing.T, segment, from, to string) string {
	e := a.Envelope(segment)
	body := e.BodyOffset()
	entries := bytes.Replace(PipeThrough(t, e[body:], "zstd", "-d"), []byte(from), []byte(to), 1)
	sum := sha256.Sum256(entries)
	copy(e[EnvelopeDigest:], sum[:])
	e = append(e[:body], PipeThrough(t, entries, "zstd")...)
	return a.Seal(segment, e.Add(EnvelopeTime, 1).Add(body-8, 1))
}
