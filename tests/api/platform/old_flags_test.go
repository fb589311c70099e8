package platform

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

// TestOldFlagsAreKnown takes the flag names from the help of each etcd version.
func TestOldFlagsAreKnown(t *testing.T) {
	t.Parallel()
	flag := regexp.MustCompile(`(?m)^\s+(--[a-z0-9-]+)`)
	ours := map[string]bool{"--config-file": true}
	help := harness.RunServer(t, nil, "--help").Stdout
	for _, m := range flag.FindAllStringSubmatch(help, -1) {
		ours[m[1]] = true
	}
	for _, mark := range []string{"--enable-pprof 'false' [no effect]",
		"--enable-distributed-tracing 'false'\n",
		"--max-snapshots '5' [deprecated, no effect]",
		"--enable-v2 [deprecated]", "--max-wals '5'\n"} {
		if !strings.Contains(help, mark) {
			t.Errorf("--help lacks %q", mark)
		}
	}
	for _, name := range []string{"etcd-3.4", "etcd-3.5", "etcd-3.6", "etcd"} {
		t.Run(name, func(t *testing.T) {
			etcd := harness.OldTool(t, name)
			run := func(arg string) string {
				r := harness.Command(t, harness.Patience(), "", nil, etcd,
					arg, "--help")
				return r.Stdout + r.Stderr
			}
			flags := flag.FindAllStringSubmatch(run("--name=x"), -1)
			if len(flags) < 60 {
				t.Fatalf("only %d flags in the help", len(flags))
			}
			for _, m := range flags {
				// etcd's help lists a few flags that etcd does not have.
				if !ours[m[1]] && !strings.Contains(run(m[1]+"=1"),
					"flag provided but not defined") {
					t.Errorf("%s is unknown", m[1])
				}
			}
		})
	}
}

func TestOldFlagsStartAMember(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{
		Args: []string{"--experimental-initial-corrupt-check=true",
			"--experimental-watch-progress-notify-interval=5s",
			"--experimental-compact-hash-check-enabled=true",
			"--experimental-peer-skip-client-san-verification=true",
			"--enable-v2=false", "--proxy=off", "--logger=capnslog"},
		Env: []string{"ETCD_ROOT_PASSWORD=hunter2"}})
	for _, text := range []string{"ETCD_ROOT_PASSWORD",
		`"advice":"Use --watch-progress-notify-interval instead."`,
		`"watch-progress-notify-interval":"5s"`, `"InitialCorruptCheck=true"`} {
		if !strings.Contains(s.Log(), text) {
			t.Errorf("the log lacks %s", text)
		}
	}
	if strings.Contains(s.Log(), "hunter2") {
		t.Error("the log has the value of an unknown variable")
	}
}

// TestV2Discovery checks that only a member without data refuses v2 discovery.
func TestV2Discovery(t *testing.T) {
	t.Parallel()
	file := filepath.Join(harness.TempDir(t), "etcd.yml")
	s := harness.New(t, harness.Options{Bare: true,
		Args: []string{"--config-file", file}})
	write := func(more string) {
		text := fmt.Sprintf("name: a\ndata-dir: %s\nlisten-client-urls: %s\n"+
			"advertise-client-urls: %[2]s\nlisten-peer-urls: %s\n"+
			"initial-advertise-peer-urls: %[3]s\n%s\n",
			s.DataDir, s.ClientURL, s.PeerURL, more)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const discovery = "discovery: http://127.0.0.1:1/token"
	write(discovery)
	r := harness.RunServer(t, nil, "--config-file", file)
	if r.Code != 1 || !strings.Contains(r.Stderr, "start a separate cluster") {
		t.Fatalf("exit code %d:\n%s", r.Code, r.Stderr)
	}
	for _, more := range []string{"", discovery} {
		write(more)
		if err := s.Run(); err != nil {
			t.Fatalf("with %q: %v", more, err)
		}
		s.Kill()
	}
}
