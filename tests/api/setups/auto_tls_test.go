package setups

import (
	"fmt"
	"path/filepath"
	"testing"

	"chorad.tests/api/harness"
)

func TestAutoTLSCoversHTTPURLs(t *testing.T) {
	t.Parallel()
	ports := harness.FreePorts(t, 2)
	metrics := fmt.Sprintf("http://127.0.0.1:%d", ports[0])
	url := fmt.Sprintf("https://127.0.0.2:%d", ports[1])
	s := harness.Start(t, harness.Options{HTTPURL: metrics,
		Args: []string{"--auto-tls", "--listen-metrics-urls", metrics, "--listen-client-http-urls", url}})

	harness.Run(t, "curl", "-sS", "--cacert", filepath.Join(s.DataDir, "fixtures/client/cert.pem"),
		url+"/version").Expect(t, 0, "etcdserver")
}
