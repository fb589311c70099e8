package doctor

// Tests that the doctor's commands work as printed, and that its advice fits the situation.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"chorad.tests/api/harness"
)

// TestDoctorRemedies runs the scenarios of testdata/manual/doctor.sh on the manual's hosts.
func TestDoctorRemedies(t *testing.T) {
	t.Parallel()
	for _, scenario := range []string{"quorum", "settings", "space", "certificates", "members", "managed"} {
		t.Run(scenario, func(t *testing.T) {
			t.Parallel()
			if scenario == "members" {
				harness.ReleaseOnly(t)
			}
			script := &harness.ManualScript{T: t, Dir: harness.Memory(t)}

			if scenario == "space" {
				script.Text.WriteString("small_quota\n")
			}
			if scenario != "managed" {
				script.Add("docs/hand-built.md", "set-up-three-hosts-with-tls-and-authentication")
			}
			fmt.Fprintf(&script.Text, ". \"$here/doctor.sh\"\nscenario_%s\n", scenario)
			script.Run()
		})
	}
}

// pasteRemedy waits for a command for the check, pastes it into a shell, and waits until the
// finding is gone.
func pasteRemedy(t *testing.T, check string, args ...string) {
	t.Helper()
	bin := harness.TempDir(t)
	for name, path := range map[string]string{"etcdctl": harness.Tool(t, "etcdctl"), "chorad": harness.Chorad(t)} {
		harness.Must(t, os.Symlink(path, filepath.Join(bin, name)))
	}
	var d harness.Diagnosis
	var got harness.Result
	find := func() int {
		d = harness.Diagnose(t, args...)
		return slices.IndexFunc(d.Findings, func(f harness.Finding) bool { return f.Check == check })
	}
	if !harness.PollDoctor(func() bool {
		i := find()
		if i < 0 || d.Findings[i].Command == "" {
			return false
		}
		got = harness.Command(t, time.Minute, "", []string{"PATH=" + bin}, "/bin/sh", "-c", d.Findings[i].Command)
		return got.Code == 0
	}) || !harness.PollDoctor(func() bool { return find() < 0 }) {
		t.Fatalf("%s: %+v\nthe command: %+v", check, d.Findings, got)
	}
}

// The commands must carry the TLS flags that the doctor was given.
func TestDoctorCuresAlarmAndFragmentation(t *testing.T) {
	t.Parallel()
	f := harness.NewTLSFiles(t)
	s := harness.StartTLS(t, harness.Chorad(t), f.Args()...)
	args := []string{"--endpoints", s.Endpoint, "--cacert", f.Path("ca.pem"),
		"--cert", f.Path("client.pem"), "--key", f.Path("client.key")}
	client := harness.ClientWithTLS(t, f.Client("client"), s.Endpoint)
	var revision int64
	for range 110 {
		response, err := client.Put(harness.Context(t), "key", strings.Repeat("x", 1<<20))
		harness.MustCall(t)(response, err)
		revision = response.Header.Revision
	}
	harness.MustCall(t)(client.Compact(harness.Context(t), revision))
	pasteRemedy(t, "fragmentation", args...)
	harness.MustCall(t)(pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(harness.Context(t),
		&pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_CORRUPT, MemberID: 1}))
	pasteRemedy(t, "alarms", args...)
	harness.MustCall(t)(client.Put(harness.Context(t), "key", ""))
}

func TestDoctorBackup(t *testing.T) {
	t.Parallel()
	dir := harness.TempDir(t)
	harness.Must(t, os.WriteFile(dir+"/file", nil, 0o600))
	cluster := harness.NewCluster(t, harness.Options{}, harness.ThreeMembers...)
	for _, s := range cluster.Members {
		s.SetArgs("--backup-url", "file://"+dir+"/file/backup")
	}
	cluster.Members[2].SetArgs("--backup-url", "file://"+dir+"/file/other/")
	harness.Must(t, cluster.Run())
	harness.AwaitFinding(t, `critical backup m.: The backup at file://.* is failing, and no base is known`,
		"--endpoints", cluster.Members[0].Endpoint).Want(t, 4,
		`warning backup m3: It runs with --backup-url=\S*/other .*, but m., m. with --backup-url=\S*/backup `)
}

func TestDoctorStalledDisk(t *testing.T) {
	t.Parallel()
	cluster, slow := harness.StartWithDelay(t, "wal", harness.Patience())
	first := harness.Leader(t, cluster)
	victim := cluster.Others(first)[0]
	slow(victim, true)
	defer slow(victim, false)
	client := harness.NewClient(t, first)
	harness.MustCall(t)(client.Put(harness.Context(t), "key", ""))
	harness.AwaitFinding(t, "critical stall "+victim.Name+`: .* stalled for .* \$ $`,
		"--endpoints", first.Endpoint, "--command-timeout", "1s")
}

func TestDoctorURLs(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, harness.Options{}, harness.ThreeMembers...)
	m1, m2, m3 := cluster.Members[0], cluster.Members[1], cluster.Members[2]
	var urls []string
	for _, port := range harness.FreePorts(t, 3) {
		urls = append(urls, fmt.Sprint("http://127.0.0.1:", port))
	}
	metrics, dead := urls[0], urls[1]
	m1.SetArgs("--listen-console-urls", strings.Replace(urls[2], "//", "//user:SECRET@", 1))
	m2.SetArgs("--advertise-client-urls", m1.ClientURL)
	m3.SetArgs("--listen-client-http-urls", metrics, "--advertise-client-urls", m1.ClientURL+","+m3.ClientURL)
	// The harness cannot see that m3 is ready.
	for _, s := range cluster.Members {
		harness.Must(t, s.Launch())
	}
	if !m3.WaitLog("ready to serve client requests", harness.Patience()) {
		t.Fatal("m3 is not ready")
	}
	args := []string{"--endpoints", strings.Join([]string{m1.ClientURL, m2.ClientURL, m3.ClientURL, dead}, ",")}

	harness.Must(t, m1.WaitReady())
	harness.Must(t, m2.WaitReady())
	d := harness.AwaitFinding(t, "warning endpoints m2: It advertises "+m1.ClientURL, args...)
	if !strings.Contains(fmt.Sprint(d.Skipped), "--metrics-urls") {
		t.Errorf("%+v", d)
	}
	d = harness.AwaitFinding(t, "warning endpoints : .*"+dead, append(args, "--metrics-urls", m1.ClientURL+","+metrics)...)
	if d.WantSkipped() != "" || !d.Has("disabled on 3 of 3") || d.Has("endpoints m3") {
		t.Errorf("%+v", d)
	}
	if _, page := harness.ClientPage(m1, "/metrics"); strings.Contains(page, "SECRET") || !strings.Contains(page, urls[2]) {
		t.Error("the metrics have the password, or lack the URL")
	}
}

// etcd 3.4 has no AuthStatus, and refuses to hash the revision of its last compaction.
func TestDoctorSoundEtcd(t *testing.T) {
	t.Parallel()
	harness.ReleaseOnly(t)
	etcd := harness.OldTool(t, "etcd-3.4")
	cluster := harness.StartCluster(t, harness.Options{Args: []string{"--election-timeout", "5000"}, Ready: time.Minute}, etcd, etcd, etcd)
	client := harness.NewClient(t, cluster.Members[0])
	harness.MustCall(t)(client.Compact(harness.Context(t), harness.UndoLab{T: t, Client: client}.Put("key", "value")))
	var d harness.Diagnosis
	if !harness.PollDoctor(func() bool {
		d = harness.Diagnose(t, "--endpoints", cluster.Members[0].Endpoint)
		return d.Code == 0 && !strings.Contains(d.WantSkipped(), "hashes")
	}) {
		t.Errorf("%+v", d)
	}
}
