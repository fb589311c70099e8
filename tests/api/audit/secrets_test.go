package audit

// Tests that a password which is sent as part of a login name is neither logged nor printed.

import (
	"encoding/base64"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"chorad.tests/api/harness"
)

const mistakenSecret = "mistaken-secret"

// tryLogins sends the name through gRPC, the gateway, the console and a Basic header.
func tryLogins(t *testing.T, s *harness.Server, console, name string) {
	t.Helper()
	s.Etcdctl("--user", name, "--password", "wrong", "get", "a")
	const login, read = "/v3/auth/authenticate", "/v3/kv/range"
	for _, url := range []string{s.ClientURL + login, console + login, console + login, s.ClientURL + read} {
		request, err := http.NewRequest(http.MethodPost, url,
			strings.NewReader(`{"name":"`+name+`","password":"wrong"}`))
		harness.Must(t, err)
		request.Header.Set("Content-Type", "application/json")
		if strings.HasSuffix(url, read) {
			request.SetBasicAuth(name, "wrong")
		}
		response, err := s.HTTP(harness.Patience()).Do(request)
		harness.Must(t, err)
		harness.Must(t, response.Body.Close())
		if response.StatusCode == http.StatusNotFound || response.StatusCode == http.StatusForbidden {
			t.Fatalf("%s: %s", url, response.Status)
		}
	}
}

func TestPasswordInLoginName(t *testing.T) {
	t.Parallel()
	const name, realName = "app:" + mistakenSecret, "member:m1:1bdb"
	console := "http://" + harness.FreeAddress(t)
	s := start(t, 1, "--bcrypt-cost", "4", "--log-level", "debug", "--listen-console-urls", console).Members[0]
	var printed strings.Builder
	runCommands := func() {
		for _, line := range []string{"doctor", "doctor --user " + name, "undo --prefix /app/ --to-revision 1", "space"} {
			got := harness.Command(t, 4*harness.Patience(), "", []string{"ETCDCTL_USER=" + name,
				"ETCDCTL_PASSWORD=wrong", "ETCDCTL_ENDPOINTS=" + s.ClientURL}, harness.Chorad(t), strings.Fields(line)...)
			printed.WriteString(got.Stdout + got.Stderr)
		}
	}
	tryLogins(t, s, console, name)
	runCommands()
	s.Etcdctl("user", "add", realName, "--new-user-password", "x").Expect(t, 0, "")
	enableAuth(t, s)
	tryLogins(t, s, console, name)
	tryLogins(t, s, console, realName)
	for _, line := range []string{"user get " + name, "user delete " + name, "user grant-role " + name + " root"} {
		s.Etcdctl(strings.Fields("--user root:planted-secret "+line)...).Expect(t, 1, "user name not found")
	}
	runCommands()

	for by, request := range map[string]string{"app": `name:"app:..."`, realName: `name:"` + realName + `"`} {
		var found report
		if !harness.Eventually(harness.Patience(), func() bool {
			found = history(t, s, "--user", "root:planted-secret", "--by", by)
			return len(found.Changes) > 0 && found.Changes[0].Request == request
		}) {
			t.Errorf("the refused logins of %s: %#v", by, found.Changes)
		}
	}
	printed.WriteString(httpCall(t, s, "/metrics", ""))
	_, err := s.Stop(syscall.SIGTERM, harness.Patience())
	harness.Must(t, err)
	if !strings.Contains(s.Log(), `"user-name":"app:..."`) {
		t.Error("the server log lacks the cut name")
	}
	for line := range strings.Lines(s.Log() + logText(t, s, "") + printed.String()) {
		if strings.Contains(line, mistakenSecret) ||
			strings.Contains(line, base64.StdEncoding.EncodeToString([]byte(name[:18]))) {
			t.Errorf("the secret is in: %s", line)
		}
	}
}
