// Package setups checks that settings and hosts which work with etcd work with chorad.
package setups

import (
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// inOwnNetwork runs the test again in new network and mount namespaces, after the shell
// commands in setup. It returns true in that second run.
func inOwnNetwork(t *testing.T, setup string) bool {
	t.Helper()
	const inside = "CHORAD_SETUPS_INSIDE"
	if os.Getenv(inside) != "" {
		return true
	}
	if os.Geteuid() != 0 {
		t.Skip("namespaces need root")
	}
	t.Parallel()
	harness.Run(t, "unshare", "--net", "--mount", "sh", "-ec", "ip link set lo up\n"+setup+"\nexec env \"$@\"",
		"-", inside+"=1", os.Args[0], "-test.run=^"+t.Name()+"$").Expect(t, 0, "PASS")
	return false
}

// fetch returns the response's body, or "" if there is none. A request body makes it a POST.
func fetch(s *harness.Server, path, body string) string {
	client := s.HTTP(harness.Patience())
	defer client.CloseIdleConnections()
	method := "GET"
	if body != "" {
		method = "POST"
	}
	request, _ := http.NewRequest(method, s.ClientURL+path, strings.NewReader(body))
	response, err := client.Do(request)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return string(text)
}

func doctor(t *testing.T, args ...string) string {
	t.Helper()
	patience := harness.Patience().String()
	got := harness.Run(t, harness.Chorad(t),
		append([]string{"doctor", "--dial-timeout", patience, "--command-timeout", patience}, args...)...)
	return got.Stdout + got.Stderr
}
