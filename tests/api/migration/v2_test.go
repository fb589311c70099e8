package migration

// chorad has no v2 API, so an import must not drop its keys.

import (
	"testing"

	"chorad.tests/api/harness"
)

func requestV2(t *testing.T, s *harness.Server, method, path string) {
	t.Helper()
	harness.Run(t, "curl", "-sS", "--fail", "-X", method, s.ClientURL+"/v2/keys"+path).Expect(t, 0, `"action"`)
}

// requireV2Refusal returns to etcd afterwards, and requires that the key is still there.
func requireV2Refusal(t *testing.T, s *harness.Server, etcd string) {
	t.Helper()
	s.Shutdown(t)
	s.SetBinary(harness.Chorad(t))
	requireRefusal(t, s, `writes of etcd's v2 API.*--snapshot-count=1`)
	switchTo(t, s, etcd)
	requestV2(t, s, "GET", "/network")
}

func TestImportRefusesV2Keys(t *testing.T) {
	t.Parallel()
	for tool, method := range map[string]string{"etcd-3.4": "PUT", "etcd-3.5": "POST"} {
		t.Run(tool, func(t *testing.T) {
			t.Parallel()
			etcd := harness.Tool(t, tool)
			s := harness.Start(t, harness.Options{Binary: etcd, Args: []string{"--enable-v2"}})
			fill(t, s, 0, 1, 1, 1)

			// The key is only in the WAL. In etcd 3.4, it follows the database's last entry.
			requestV2(t, s, method, "/network?value=1")
			requireV2Refusal(t, s, etcd)

			// Now it is in a .snap file.
			s.AddArgs("--snapshot-count=1")
			switchTo(t, s, etcd)
			requireV2Refusal(t, s, etcd)

			// The refusal's advice works.
			requestV2(t, s, "DELETE", "/network?recursive=true")
			switchTo(t, s, etcd)
			fill(t, s, 1, 3, 1, 1)
			switchTo(t, s, harness.Chorad(t))
			requireKeys(t, s, 3)
		})
	}
}
