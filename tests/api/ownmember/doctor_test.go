package ownmember

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// remedies returns the remedies of the doctor's findings, by check.
func (c *container) remedies() map[string]string {
	c.t.Helper()
	var report struct {
		Findings []struct{ Check, Remedy string }
	}
	r := c.exec("chorad doctor -w json --command-timeout 1m")
	if err := json.Unmarshal([]byte(r.Stdout), &report); err != nil {
		c.t.Fatalf("%v: %+v", err, r)
	}
	found := map[string]string{}
	for _, finding := range report.Findings {
		found[finding.Check] += finding.Remedy
	}
	return found
}

func TestDoctorNamesTheOverlays(t *testing.T) {
	t.Parallel()
	overlays := map[string]string{"tls": "docker-compose.tls.yml", "authentication": "docker-compose.tls.yml",
		"backup": "docker-compose.backup.yml"}
	c := newContainer(t)
	// The doctor counts this URL as exposed, although the member listens only on loopback.
	c.set(fmt.Sprintf("ETCD_ADVERTISE_CLIENT_URLS=http://0.0.0.0:%d", c.port))
	c.start()
	remedies := c.remedies()
	for check, overlay := range overlays {
		if !strings.Contains(remedies[check], overlay) || !strings.Contains(remedies[check], "docs/compose.md") {
			t.Errorf("the remedy of %s is %q", check, remedies[check])
		}
	}
	if r := c.onHost("chorad doctor --endpoints " + c.url("http", "127.0.0.1")); r.Stdout == "" || strings.Contains(r.Stdout, "compose") {
		t.Errorf("outside a container: %+v", r)
	}

	c.Kill()
	c.addTLS()
	c.set("ETCD_BACKUP_URL=file://"+c.path("backups"), fmt.Sprintf("ETCD_ADVERTISE_CLIENT_URLS=https://0.0.0.0:%d", c.port))
	c.start()
	c.exec("chorad backup now").Expect(t, 0, "")
	harness.Await(t, "the findings to clear", func() bool {
		remedies = c.remedies()
		return remedies["tls"]+remedies["authentication"]+remedies["backup"] == ""
	})
}
