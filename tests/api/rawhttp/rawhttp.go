// Package rawhttp has HTTP/1 requests that parsers treat differently. Tests send them to etcd, to
// the server under test, and to the image, which may have another parser.
package rawhttp

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

// Case is the input of one connection. Want has the status of each response, with a "+" if the
// response contains the stored value. It is "none" if there is no response.
type Case struct {
	Name, Input, Want string
	// Etcd is etcd's result, where it differs.
	Etcd string
}

const (
	body    = `{"key":"YQ=="}`
	length  = "Content-Length: 14\r\n"
	chunked = "Transfer-Encoding: chunked\r\n"
	chunks  = "e\r\n" + body + "\r\n0\r\n\r\n"
	// last follows each input. It gets a 404 only if the connection is still usable.
	last = "GET /last HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"
)

func post(fields, body string) string {
	return "POST /v3/kv/range HTTP/1.1\r\nHost: a\r\n" + fields + "\r\n" + body
}

func get(fields string) string { return "GET /version HTTP/1.1\r\nHost: a\r\n" + fields + "\r\n" }

func line(text string) string { return text + "\r\nHost: a\r\n\r\n" }

// Cases need a server in which the key "a" has the value "value".
var Cases = []Case{
	{"pipeline", post(length, body) + get("") + post(chunked, chunks), "200+ 200 200+ 404", ""},
	{"bare LF", "POST /v3/kv/range HTTP/1.1\nHost: a\nContent-Length: 14\n\n" + body, "200+ 404", ""},
	{"CRLF after a body", post(length, body+"\r\n"), "200+ 404", ""},
	{"data after close", post(length+"Connection: close\r\n", body+"more"), "200+", ""},
	{"HTTP/1.0", "GET /version HTTP/1.0\r\n\r\n", "200", ""},
	{"HTTP/1.0 with keep-alive", "GET /version HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", "200 404", ""},
	{"HTTP/1.2", line("GET /version HTTP/1.2"), "200 404", ""},
	{"absolute target", line("GET http://a:1/version HTTP/1.1"), "200 404", ""},
	{"UTF-8 in a query", line("GET /version?é=é HTTP/1.1"), "200 404", ""},
	{"symbols in a query", line(`GET /version?{"a"}|[^]\<>? HTTP/1.1`), "200 404", ""},
	{"h2c upgrade", post(length+"Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: \r\n", body), "200+ 404", ""},
	{"ignored upgrade", get("Connection: Upgrade\r\nUpgrade: other\r\n"), "200 404", ""},
	{"continue", post(length+"Expect: 100-continue\r\n", body), "100 200+ 404", ""},
	{"folded field", post("X: a\r\n\tb\r\nContent-Length:\r\n 14\r\n", body), "200+ 404", ""},
	{"tabs around a length", post("Content-Length:\t14\t\r\n", body), "200+ 404", ""},
	{"empty and UTF-8 values", get("X:\r\nY: é\r\n"), "200 404", ""},
	{"long field", get("X: " + strings.Repeat("a", 30000) + "\r\n"), "200 404", ""},
	{"spaces after a chunk size", post(chunked, "0E \r\n"+body+"\r\n0 \r\n\r\n"), "200+ 404", ""},
	{"chunk extensions", post(chunked, "e; a = \"b\r\n"+body+"\r\n0;\r\n\r\n"), "200+ 404", ""},
	{"trailers", post(chunked, "e\r\n"+body+"\r\n0\r\nX: a\r\nConnection: close\r\n\r\n"), "200+ 404", ""},
	{"framing fields as trailers", post(chunked, "e\r\n"+body+"\r\n0\r\n"+length+chunked+"X : a\r\n\r\n"), "200+ 404", ""},

	{"CR in a target", line("GET /version\rx HTTP/1.1"), "400", ""},
	{"CR in an absolute target", line("GET http://a/version\rx HTTP/1.1"), "400", ""},
	{"CR after the request line", "GET /version HTTP/1.1\rHost: a\r\n\r\n", "400", "none"},
	{"CR in a name", get("X\rY: a\r\n"), "400", ""},
	{"CR before a value", post("X: \rx"+length, body), "400", ""},
	{"CR in a value", post("X: a\r"+length, body), "400", ""},
	{"CR before a CRLF", get("X: a\r\r\n"), "400", ""},
	{"CR after the fields", "GET /version HTTP/1.1\r\nHost: a\r\n\r", "400", ""},
	{"CR after a chunk size", post(chunked, "e\rx"+body+"\r\n0\r\n\r\n"), "400", ""},
	{"CR in a chunk extension", post(chunked, "e;a\rb\r\n"+body+"\r\n0\r\n\r\n"), "400", ""},
	{"LF after a chunk size", post(chunked, "e\n"+body+"\r\n0\r\n\r\n"), "400", ""},
	{"long chunk extension", post(chunked, "e;"+strings.Repeat("a", 5000)+"\r\n"+body+"\r\n0\r\n\r\n"), "200+ 404", "400"},
	{"UTF-8 in a chunk size", post(chunked, "é"+chunks), "400", ""},
	{"space before a colon", post("Content-Length : 14\r\n", body), "400", ""},
	{"length above int64", post("Content-Length: 9223372036854775808\r\n", body), "400", ""},
	{"folded coding", post(chunked+" x\r\n", chunks), "501", ""},
	{"not HTTP", "INVALID CONNECTION PREFACE\r\n\r\n", "none", ""},
	{"RTSP", line("GET /version RTSP/1.0"), "400", "none"},
	{"head above the limit", get("X: " + strings.Repeat("a", 33000) + "\r\n"), "431", "200 404"},
	{"length and chunks", post(length+chunked, chunks), "400", "200+ 404"},
	{"unknown method", line("BREW /version HTTP/1.1"), "400", "405 404"},
	{"method in lower case", line("get /version HTTP/1.1"), "400", "405 404"},
	{"method with a digit and a symbol", line("get_2 /version HTTP/1.1"), "400", "405 404"},
}

// Send returns the result of the input, in the form of Case.Want.
func Send(t testing.TB, address, input string) string {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	harness.Must(t, err)
	defer conn.Close()
	harness.Must(t, conn.SetDeadline(time.Now().Add(harness.Patience())))
	// The server may close the connection before it has read everything.
	_, _ = io.WriteString(conn, input+last)
	var results []string
	for reader := bufio.NewReader(conn); ; {
		response, err := http.ReadResponse(reader, nil)
		if err != nil {
			if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
				results = append(results, "timeout")
			}
			return cmp.Or(strings.Join(results, " "), "none")
		}
		result := fmt.Sprint(response.StatusCode)
		if text, _ := io.ReadAll(response.Body); strings.Contains(string(text), "dmFsdWU=") {
			result += "+"
		}
		results = append(results, result)
	}
}

// Check sends all cases to chorad.
func Check(t testing.TB, address string) {
	t.Helper()
	for _, c := range Cases {
		if got := Send(t, address, c.Input); got != c.Want {
			t.Errorf("%s: got %q, want %q", c.Name, got, c.Want)
		}
	}
}
