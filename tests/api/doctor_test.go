package api

import (
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"chorad.tests/api/harness"
)

type finding struct{ Severity, Check, Member, Problem, Remedy, Command string }

type diagnosis struct {
	Findings []finding
	Skipped  []struct{ Check, Reason string }
	code     int
}

func doctorArgs(args ...string) []string {
	return append([]string{"doctor", "--dial-timeout", "60s",
		"--command-timeout", "60s"}, args...)
}

func diagnose(t *testing.T, args ...string) (d diagnosis) {
	t.Helper()
	got := tool(t, doctorArgs(append(args, "-w", "json")...)...)
	if err := json.Unmarshal([]byte(got.Stdout), &d); err != nil {
		t.Fatalf("doctor %v: %+v", args, got)
	}
	d.code = got.Code
	return d
}

// pollDoctor is harness.Eventually with a longer pause, because each poll starts a
// process or fetches every member's metrics.
func pollDoctor(holds func() bool) bool {
	return harness.Eventually(harness.Patience(), func() bool {
		if holds() {
			return true
		}
		time.Sleep(200 * time.Millisecond)
		return false
	})
}

// has takes a pattern for "SEVERITY CHECK MEMBER: PROBLEM $ COMMAND".
func (d diagnosis) has(pattern string) bool {
	return slices.ContainsFunc(d.Findings, func(f finding) bool {
		return regexp.MustCompile(pattern).MatchString(fmt.Sprintf("%s %s %s: %s $ %s",
			f.Severity, f.Check, f.Member, f.Problem, f.Command))
	})
}

func (d diagnosis) want(t *testing.T, code int, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !d.has(pattern) {
			t.Errorf("no finding matches %q: %+v", pattern, d)
		}
	}
	if d.code != code {
		t.Errorf("exit code %d, want %d: %+v", d.code, code, d)
	}
}

func (d diagnosis) skipped() string {
	var checks []string
	for _, s := range d.Skipped {
		checks = append(checks, s.Check)
	}
	return strings.Join(checks, " ")
}

// withConsole returns a console flag, and a function that asks that console.
func withConsole(t *testing.T) (string, func() diagnosis) {
	c := &console{t: t,
		url: fmt.Sprintf("http://127.0.0.1:%d", harness.FreePorts(t, 1)[0])}
	return "--listen-console-urls=" + c.url, func() (d diagnosis) {
		text, _ := json.Marshal(c.ask("cluster", object{})["doctor"])
		if err := json.Unmarshal(text, &d); err != nil {
			t.Fatal(err)
		}
		return d
	}
}

// The latency limits are fractions of the election timeout. A long one keeps a
// loaded machine within them.
func TestDoctorSoundCluster(t *testing.T) {
	t.Parallel()
	args := []string{"--backup-url", "file://" + harness.TempDir(t)}
	cluster := harness.NewCluster(t, harness.Options{Args: args,
		Ready: 2 * time.Minute}, three...)
	// /tmp may be a tmpfs, which is a finding.
	disk, err := os.MkdirTemp("/var/tmp", "chorad-api-")
	mustCall(t)(disk, err)
	t.Cleanup(func() { cluster.Kill(); _ = os.RemoveAll(disk) })
	for _, s := range cluster.Members {
		s.DataDir = filepath.Join(disk, s.Name)
	}
	flag, askConsole := withConsole(t)
	cluster.Members[0].SetArgs(append(args, flag)...)
	if err := cluster.Run(); err != nil {
		t.Fatal(err)
	}
	// Restarts hand over leadership, so no member waits for the long timeout.
	for _, s := range cluster.Members {
		leader(t, cluster)
		s.Shutdown(t)
		s.AddArgs("--election-timeout", "50000")
		s.Restart(t)
	}
	client := httpClient(t, cluster.Members[0])
	revision := undoLab{t: t, client: client}.put("key", "value")
	sameHashes(t, cluster)
	// The first backup may be missing, and a poll may time out.
	var d diagnosis
	if !pollDoctor(func() bool {
		d = diagnose(t, "--endpoints", cluster.Members[1].Endpoint)
		return d.code == 0 && d.skipped() == ""
	}) || !pollDoctor(func() bool {
		d = askConsole()
		return len(d.Findings) == 0 && d.skipped() == "members hashes"
	}) {
		t.Errorf("%+v", d)
	}
	if text := mustTool(t, doctorArgs("--endpoints", cluster.Members[1].Endpoint)...); text != "No problems found.\n" {
		t.Error(text)
	}
	if headRevision(t, client) != revision {
		t.Error("doctor has written a key")
	}

	stopped := cluster.Members[2]
	if d = diagnose(t, "--data-dir", stopped.DataDir); d.code != 1 || !strings.Contains(d.skipped(), "integrity") {
		t.Errorf("a directory in use: %+v", d)
	}
	stopped.Shutdown(t)
	if !pollDoctor(func() bool {
		d = diagnose(t, "--endpoints", cluster.Members[0].Endpoint)
		return d.code == 3
	}) {
		t.Fatalf("want exit code 3: %+v", d)
	}
	d.want(t, 3, `warning quorum m3: .*2 of 3 voters respond`)
	if text := mustTool(t, "doctor", "--data-dir", stopped.DataDir); strings.Contains(text, "integrity") ||
		!strings.HasPrefix(text, "The checks that apply found nothing.") || strings.Count(text, "\n") > 6 {
		t.Error(text)
	}
	segments, _ := filepath.Glob(stopped.DataDir + "/member/wal/*.wal")
	flip(t, segments[0], 100)
	diagnose(t, "--data-dir", stopped.DataDir).want(t, 4,
		`critical integrity : The data is damaged: `)
}

// faultyHost returns an environment with slow WAL syncs and a clock that is
// an hour ahead.
func faultyHost(t *testing.T) []string {
	dir := harness.TempDir(t)
	if r := harness.Command(t, time.Minute, "", nil, "cc", "-shared", "-fPIC",
		"-D_GNU_SOURCE", "-o", dir+"/clock.so",
		harness.Root()+"/tests/faults/faultclock.c", "-ldl"); r.Code != 0 {
		t.Fatal(r.Stderr)
	}
	if err := os.WriteFile(dir+"/offset",
		binary.NativeEndian.AppendUint64(nil, uint64(time.Hour)), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"LD_PRELOAD=" + faultLibrary(t) + " " + dir + "/clock.so",
		"FAULTCLOCK_FILE=" + dir + "/offset", "FAULTIO_MATCH=.wal", "FAULTIO_OP=fsync",
		"FAULTIO_NTH=1", "FAULTIO_STICKY=1", "FAULTIO_DELAY_MS=70"}
}

// expiringCertificate returns the flags for a certificate with five days left.
func expiringCertificate(f *tlsFiles) []string {
	f.issue("soon", func(c *x509.Certificate) {
		c.NotBefore = time.Now().Add(-360 * 24 * time.Hour)
		c.NotAfter = time.Now().Add(5 * 24 * time.Hour)
		c.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
		c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	})
	return []string{"--cert-file", f.path("soon.pem"), "--key-file", f.path("soon.key")}
}

func TestDoctorPlantedProblems(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, harness.Options{Ready: time.Minute},
		"", "", harness.Tool(t, "etcd"))
	m1, m2 := cluster.Members[0], cluster.Members[1]
	flag, askConsole := withConsole(t)
	// Doctor reaches m1 by its endpoint, so it never uses the advertised name.
	m1.SetArgs(append(expiringCertificate(newTLSFiles(t)), flag,
		"--quota-backend-bytes", "4000000", "--listen-client-urls",
		fmt.Sprintf("%s,https://127.0.0.1:%d", m1.ClientURL, harness.FreePorts(t, 1)[0]),
		"--advertise-client-urls", m1.ClientURL+",http://m1.invalid:2379")...)
	m2.SetEnv(faultyHost(t)...)
	if err := cluster.Run(); err != nil {
		t.Fatal(err)
	}
	if r := harness.Command(t, time.Minute, "", nil, "prlimit", "--nofile=1024",
		"--pid", fmt.Sprint(m1.Pid())); r.Code != 0 {
		t.Fatal(r.Stderr)
	}
	// m2 responds only after it has the entry, so each put costs it one sync.
	client := httpClient(t, m2)
	retry := func(call func() error) {
		t.Helper()
		var err error
		if !harness.Eventually(time.Minute, func() bool { err = call(); return err == nil }) {
			t.Fatal(err)
		}
	}
	for i := range 34 {
		retry(func() error {
			_, err := client.Put(timeout(t), fmt.Sprint(i), strings.Repeat("x", 100000))
			time.Sleep(70 * time.Millisecond)
			return err
		})
	}
	absent := fmt.Sprintf("http://127.0.0.1:%d", harness.FreePorts(t, 1)[0])
	retry(func() error {
		_, err := client.MemberAdd(timeout(t), []string{absent})
		if err == nil || strings.Contains(err.Error(), "already exists") {
			return nil
		}
		time.Sleep(200 * time.Millisecond)
		return err
	})
	retry(func() error {
		_, err := pb.NewMaintenanceClient(httpClient(t, m1).ActiveConnection()).Alarm(timeout(t),
			&pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE,
				MemberID: memberID(t, m1)})
		return err
	})

	sameHashes(t, cluster)

	planted := []string{
		`warning quorum [0-9a-f]+: .*3 of 4 voters respond.* \$ .*etcdctl member remove`,
		`critical alarms : The NOSPACE .* of m1 takes .* of the 4\.0 MB quota`,
		`warning versions : .*etcd 3\.7`,
		`warning settings m[12]: It runs with .*--quota-backend-bytes=4000000\b`,
		`fsync m2: .*more than \d+ ms`,
		`warning clock m2: .*at least 3[56]\d\d\.\d s`,
		`warning descriptors m1: .*limit is 1024\. \$ $`,
		`warning certificates m1: .*expires in 5\.0 days\. \$ $`,
		`warning tls : http://m1.invalid:2379 has no TLS`,
		`warning authentication : `,
		`warning backup : .*disabled on 2 of 2 `,
	}
	endpoints := strings.Join(cluster.Endpoints(), ",")
	diagnose(t, "--endpoints", endpoints).want(t, 4, planted...)
	// The console's poll gives a member only one second to respond.
	var d diagnosis
	if !pollDoctor(func() bool {
		d = askConsole()
		return strings.Count(fmt.Sprint(d.Findings), "does not respond") == 1 &&
			strings.Contains(fmt.Sprint(d.Findings), "fsync m2")
	}) {
		t.Fatalf("want one silent member and the slow syncs of m2: %+v", d)
	}
	d.want(t, 0, slices.DeleteFunc(planted, func(pattern string) bool {
		return strings.Contains(pattern, "clock") // etcd does not report its time
	})...)
	text := tool(t, doctorArgs("--endpoints", endpoints)...).Stdout
	t.Log("\n" + text)
	if !regexp.MustCompile(`(?s)^\d+ problems found[^\n]*\n\nCRITICAL .*\n  \d+ checks need facts`).MatchString(text) {
		t.Error("the text does not have the verdict, the worst finding and the skipped checks in this order")
	}
	// The JSON has one finding for each member, and the text one for both.
	if strings.Contains(text, "tmpfs") && !regexp.MustCompile(`file-system on m\d, m\d: `).MatchString(text) {
		t.Error("the text does not merge the members' equal findings")
	}
}

func TestDoctorHashesAndQuorum(t *testing.T) {
	t.Parallel()
	cluster, id := strangeMember(t)
	if err := cluster.Run(); err != nil {
		t.Fatal(err)
	}
	m1 := cluster.Members[0]
	diagnose(t, "--endpoints", m1.Endpoint).want(t, 4, fmt.Sprintf(
		`critical hashes m3: .*differs from 2 of 3 .* \$ .*etcdctl member remove %x`, id))

	client := httpClient(t, m1)
	_, err1 := client.UserAdd(timeout(t), "root", "x")
	_, err2 := client.UserGrantRole(timeout(t), "root", "root")
	_, err3 := client.AuthEnable(timeout(t))
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	diagnose(t, "--endpoints", m1.Endpoint, "--user", "root:x").want(t, 4, "critical hashes m3")

	// Without a quorum there is no login, so doctor has only the metrics.
	cluster.Members[1].Kill()
	cluster.Members[2].Kill()
	var got harness.Result
	if !pollDoctor(func() bool {
		got = tool(t, "doctor", "--endpoints", m1.Endpoint, "--user", "root:x",
			"--command-timeout", "1s")
		return got.Code == 4 && strings.Contains(got.Stdout, "CRITICAL quorum") &&
			strings.Contains(got.Stdout, "chorad recover inspect")
	}) {
		t.Errorf("%+v", got)
	}
	m1.Kill()
	if got := tool(t, doctorArgs("--endpoints", m1.Endpoint)...); got.Code != 1 ||
		!strings.Contains(got.Stderr, "check --endpoints") {
		t.Errorf("%+v", got)
	}
}

// The diverging member is removed, and its replacement is promoted.
func TestDoctorReplacesDivergingMember(t *testing.T) {
	t.Parallel()
	cluster, _ := strangeMember(t)
	harness.Must(t, cluster.Run())
	cure(t, "hashes", "--endpoints", cluster.Members[0].Endpoint)
	cluster.Forget(cluster.Members[2])
	learner := cluster.Join("")
	client := httpClient(t, cluster.Members[0])
	if !harness.Eventually(harness.Patience(), func() bool {
		_, err := client.MemberAddAsLearner(timeout(t), []string{learner.PeerURL})
		return err == nil
	}) {
		t.Fatal("the learner was not added")
	}
	harness.Must(t, learner.Run())
	cure(t, "tolerance", "--endpoints", cluster.Members[0].Endpoint)
}

// TestDoctorSecured examines one member with TLS and authentication.
func TestDoctorSecured(t *testing.T) {
	t.Parallel()
	for name, skipped := range map[string]string{"chorad": "",
		"etcd": "separate-clusters repair disk compaction stall memory file-system unsafe settings rejoin application-certificates backup"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			program := harness.Chorad(t)
			if name == "etcd" {
				program = harness.Tool(t, "etcd")
			}
			f := newTLSFiles(t)
			s := startTLS(t, program, f.args(append(expiringCertificate(f),
				"--bcrypt-cost", "4")...)...)
			guardTLS(t, f, s)
			args := []string{"--endpoints", s.Endpoint, "--cacert", f.path("ca.pem"),
				"--cert", f.path("client.pem"), "--key", f.path("client.key"), "--user"}
			d := diagnose(t, append(args, "root:x")...)
			// A slow disk may add a critical finding.
			d.want(t, max(d.code, 3), "warning tolerance : Voting members: 1",
				`warning certificates default: .*expires in 5\.0 days`)
			if d.skipped() != skipped {
				t.Errorf("skipped %+v", d.Skipped)
			}
			if got := tool(t, doctorArgs(append(args, "root:wrong")...)...); got.Code != 1 ||
				!strings.Contains(got.Stderr, "authentication failed") {
				t.Errorf("%+v", got)
			}
		})
	}
}
