// These tests check the lines of the `live` endpoint.

package console

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// follow opens a stream, and returns a function that reads its next change or summary.
func (m *member) follow(request string) func() object {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	m.t.Cleanup(cancel)
	post, _ := http.NewRequestWithContext(ctx, "POST", m.console+"/console/v1/live", strings.NewReader(request))
	post.Header.Set("Content-Type", "application/json")
	response, err := m.web.Do(post)
	if err != nil {
		m.t.Fatal(err)
	}
	lines := json.NewDecoder(response.Body)
	return func() object {
		for {
			var line object
			if err := lines.Decode(&line); err != nil {
				m.t.Fatal(err)
			}
			if line["watch"] != nil {
				return line
			}
		}
	}
}

// A stream resumes within a revision, and a summary does not count the skipped changes.
func TestLiveFromSub(t *testing.T) {
	m := shared(t)
	m.fill("/sub/", 100)
	rev := m.call("/v3/kv/range", object{"key": encode("/sub/000000")})["kvs"].([]any)[0].(object)["mod_revision"]
	next := m.follow(fmt.Sprintf(`{"watches": [{"prefix": "/sub/", "from": %s, "from_sub": 3}]}`, rev))
	singles, line := 0, next()
	for ; line["type"] == "put"; line = next() {
		if line["sub"] != float64(3+singles) || line["k"] != fmt.Sprintf("/sub/%06d", 3+singles) {
			t.Fatalf("line %d is %v", singles, line)
		}
		singles++
	}
	if line["puts"] != float64(97-singles) {
		t.Errorf("after %d of 97 puts: %v", singles, line)
	}
}
