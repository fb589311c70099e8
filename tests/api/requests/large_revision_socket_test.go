package requests

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"chorad.tests/api/harness"
)

// socket opens a WebSocket and sends one request.
func (s largeServer) socket(t *testing.T, path, request string) *websocket.Conn {
	t.Helper()
	var dialer websocket.Dialer
	conn, response, err := dialer.DialContext(harness.Context(t), "ws://"+s.Endpoint+path, nil)
	harness.RequireOK(t, response, err).Body.Close()
	t.Cleanup(func() { conn.Close() })
	harness.RequireOK(t, 0, conn.SetReadDeadline(time.Now().Add(6*harness.Patience())))
	harness.RequireOK(t, 0, conn.WriteMessage(websocket.TextMessage, []byte(request)))
	return conn
}

// compareSocket checks that the first n WebSocket messages equal the lines of the HTTP
// response, and returns their total size.
func (s largeServer) compareSocket(t *testing.T, path, body string, n int) (size int) {
	t.Helper()
	conn := s.socket(t, path, body)
	request, err := http.NewRequestWithContext(harness.Context(t), "POST", "http://"+s.Endpoint+path,
		strings.NewReader(body))
	response, err := http.DefaultClient.Do(harness.RequireOK(t, request, err))
	defer harness.RequireOK(t, response, err).Body.Close()
	lines := bufio.NewReader(response.Body)
	for i := range n {
		want, err := lines.ReadBytes('\n')
		if err != nil && err != io.EOF {
			t.Fatal(err)
		}
		_, got, err := conn.ReadMessage()
		if err != nil || !bytes.Equal(got, bytes.TrimSuffix(want, []byte("\n"))) {
			t.Fatalf("%s, response %d: got %d bytes, want %d: %v: %.200s",
				path, i, len(got), len(want), err, got)
		}
		size += len(got)
	}
	return size
}

// TestLargeRevisionWebSocket reads responses above 32 MiB as single WebSocket messages.
func TestLargeRevisionWebSocket(t *testing.T) {
	t.Parallel()
	const keys = `"key":"YQ==","range_end":"Yw=="` // from "a" to "c"
	const values, base64Size = 32, (32 << 20) / 3 * 4
	s := startLarge(t, harness.Options{})
	if !s.IsChorad() {
		t.Skip("etcd builds responses whole")
	}
	for i := range values {
		s.txn(t, largePut(fmt.Sprintf("a/large/%d", i), strings.Repeat("v", 1<<20), 0))
	}
	if size := s.compareSocket(t, "/v3/kv/range", "{"+keys+"}", 1); size < base64Size {
		t.Errorf("the range has only %d bytes", size)
	}
	revision := s.txn(t, largeDelete("a", "c"))
	s.txn(t, largePut("a/next", "", 0))
	watch := fmt.Sprintf(`{"create_request":{%s,"prev_kv":true,"start_revision":%d}}`, keys, revision)
	if size := s.compareSocket(t, "/v3/watch", watch, 3); size < base64Size {
		t.Errorf("the events have only %d bytes", size)
	}

	// The server waits for a client that stops reading, so a compaction removes
	// previous values that it has not sent. The message must stay unfinished.
	conn := s.socket(t, "/v3/watch", watch)
	_, _, err := conn.ReadMessage()
	harness.RequireOK(t, 0, err)
	_, message, err := conn.NextReader()
	harness.RequireOK(t, 0, err)
	_, err = s.kv.Compact(harness.Context(t), &pb.CompactionRequest{Revision: revision, Physical: true})
	harness.RequireOK(t, 0, err)
	text, err := io.ReadAll(message)
	if !websocket.IsCloseError(err, websocket.CloseInternalServerErr) ||
		bytes.Contains(text, []byte(`"error"`)) {
		t.Errorf("after the compaction: %v, the message ends with %q", err, text[max(0, len(text)-200):])
	}
}
