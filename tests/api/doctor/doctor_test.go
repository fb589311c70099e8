// Package doctor tests `chorad doctor`, and pastes its remedies.
package doctor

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

// withConsole returns a console flag, and a function that asks that console.
func withConsole(t *testing.T) (string, func() harness.Diagnosis) {
	c := &harness.Console{T: t,
		URL: fmt.Sprintf("http://127.0.0.1:%d", harness.FreePorts(t, 1)[0])}
	return "--listen-console-urls=" + c.URL, func() (d harness.Diagnosis) {
		text, _ := json.Marshal(c.Ask("cluster", harness.JSONObject{})["doctor"])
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
		Ready: 2 * time.Minute}, harness.ThreeMembers...)
	// /tmp may be a tmpfs, which is a finding.
	disk, err := os.MkdirTemp("/var/tmp", "chorad-api-")
	harness.MustCall(t)(disk, err)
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
		harness.Leader(t, cluster)
		s.Shutdown(t)
		s.AddArgs("--election-timeout", "50000")
		s.Restart(t)
	}
	client := harness.NewClient(t, cluster.Members[0])
	revision := harness.UndoLab{T: t, Client: client}.Put("key", "value")
	harness.SameHashes(t, cluster)
	// The first backup may be missing, and a poll may time out.
	var d harness.Diagnosis
	if !harness.PollDoctor(func() bool {
		d = harness.Diagnose(t, "--endpoints", cluster.Members[1].Endpoint)
		return d.Code == 0 && d.WantSkipped() == ""
	}) || !harness.PollDoctor(func() bool {
		d = askConsole()
		return len(d.Findings) == 0 && d.WantSkipped() == "members hashes"
	}) {
		t.Errorf("%+v", d)
	}
	if text := harness.MustRunChorad(t, harness.DoctorArgs("--endpoints", cluster.Members[1].Endpoint)...); text != "No problems found.\n" {
		t.Error(text)
	}
	if harness.HeadRevision(t, client) != revision {
		t.Error("doctor has written a key")
	}

	stopped := cluster.Members[2]
	if d = harness.Diagnose(t, "--data-dir", stopped.DataDir); d.Code != 1 || !strings.Contains(d.WantSkipped(), "integrity") {
		t.Errorf("a directory in use: %+v", d)
	}
	stopped.Shutdown(t)
	if !harness.PollDoctor(func() bool {
		d = harness.Diagnose(t, "--endpoints", cluster.Members[0].Endpoint)
		return d.Code == 3
	}) {
		t.Fatalf("want exit code 3: %+v", d)
	}
	d.Want(t, 3, `warning quorum m3: .*2 of 3 voters respond`)
	if text := harness.MustRunChorad(t, "doctor", "--data-dir", stopped.DataDir); strings.Contains(text, "integrity") ||
		!strings.HasPrefix(text, "The checks that apply found nothing.") || strings.Count(text, "\n") > 6 {
		t.Error(text)
	}
	segments, _ := filepath.Glob(stopped.DataDir + "/member/wal/*.wal")
	harness.FlipBit(t, segments[0], 100)
	harness.Diagnose(t, "--data-dir", stopped.DataDir).Want(t, 4,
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
	return []string{"LD_PRELOAD=" + harness.FaultLibrary(t) + " " + dir + "/clock.so",
		"FAULTCLOCK_FILE=" + dir + "/offset", "FAULTIO_MATCH=.wal", "FAULTIO_OP=fsync",
		"FAULTIO_NTH=1", "FAULTIO_STICKY=1", "FAULTIO_DELAY_MS=70"}
}

// expiringCertificate returns the flags for a certificate with five days left.
func expiringCertificate(f *harness.TLSFiles) []string {
	f.Issue("soon", func(c *x509.Certificate) {
		c.NotBefore = time.Now().Add(-360 * 24 * time.Hour)
		c.NotAfter = time.Now().Add(5 * 24 * time.Hour)
		c.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
		c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	})
	return []string{"--cert-file", f.Path("soon.pem"), "--key-file", f.Path("soon.key")}
}

func TestDoctorPlantedProblems(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, harness.Options{Ready: time.Minute},
		"", "", harness.Tool(t, "etcd"))
	m1, m2 := cluster.Members[0], cluster.Members[1]
	flag, askConsole := withConsole(t)
	// Doctor reaches m1 by its endpoint, so it never uses the advertised name.
	m1.SetArgs(append(expiringCertificate(harness.NewTLSFiles(t)), flag,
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
	client := harness.NewClient(t, m2)
	retry := func(call func() error) {
		t.Helper()
		var err error
		if !harness.Eventually(time.Minute, func() bool { err = call(); return err == nil }) {
			t.Fatal(err)
		}
	}
	for i := range 34 {
		retry(func() error {
			_, err := client.Put(harness.Context(t), fmt.Sprint(i), strings.Repeat("x", 100000))
			time.Sleep(70 * time.Millisecond)
			return err
		})
	}
	absent := fmt.Sprintf("http://127.0.0.1:%d", harness.FreePorts(t, 1)[0])
	retry(func() error {
		_, err := client.MemberAdd(harness.Context(t), []string{absent})
		if err == nil || strings.Contains(err.Error(), "already exists") {
			return nil
		}
		time.Sleep(200 * time.Millisecond)
		return err
	})
	retry(func() error {
		_, err := pb.NewMaintenanceClient(harness.NewClient(t, m1).ActiveConnection()).Alarm(harness.Context(t),
			&pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE,
				MemberID: harness.MemberID(t, m1)})
		return err
	})

	harness.SameHashes(t, cluster)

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
	harness.Diagnose(t, "--endpoints", endpoints).Want(t, 4, planted...)
	// The console's poll gives a member only one second to respond.
	var d harness.Diagnosis
	if !harness.PollDoctor(func() bool {
		d = askConsole()
		return strings.Count(fmt.Sprint(d.Findings), "does not respond") == 1 &&
			strings.Contains(fmt.Sprint(d.Findings), "fsync m2")
	}) {
		t.Fatalf("want one silent member and the slow syncs of m2: %+v", d)
	}
	d.Want(t, 0, slices.DeleteFunc(planted, func(pattern string) bool {
		return strings.Contains(pattern, "clock") // etcd does not report its time
	})...)
	text := harness.RunChorad(t, harness.DoctorArgs("--endpoints", endpoints)...).Stdout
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
	harness.Diagnose(t, "--endpoints", m1.Endpoint).Want(t, 4, fmt.Sprintf(
		`critical hashes m3: .*differs from 2 of 3 .* \$ .*etcdctl member remove %x`, id))

	client := harness.NewClient(t, m1)
	_, err1 := client.UserAdd(harness.Context(t), "root", "x")
	_, err2 := client.UserGrantRole(harness.Context(t), "root", "root")
	_, err3 := client.AuthEnable(harness.Context(t))
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	harness.Diagnose(t, "--endpoints", m1.Endpoint, "--user", "root:x").Want(t, 4, "critical hashes m3")

	// Without a quorum there is no login, so doctor has only the metrics.
	cluster.Members[1].Kill()
	cluster.Members[2].Kill()
	var got harness.Result
	if !harness.PollDoctor(func() bool {
		got = harness.RunChorad(t, "doctor", "--endpoints", m1.Endpoint, "--user", "root:x",
			"--command-timeout", "1s")
		return got.Code == 4 && strings.Contains(got.Stdout, "CRITICAL quorum") &&
			strings.Contains(got.Stdout, "chorad recover inspect")
	}) {
		t.Errorf("%+v", got)
	}
	m1.Kill()
	if got := harness.RunChorad(t, harness.DoctorArgs("--endpoints", m1.Endpoint)...); got.Code != 1 ||
		!strings.Contains(got.Stderr, "check --endpoints") {
		t.Errorf("%+v", got)
	}
}

// The diverging member is removed, and its replacement is promoted.
func TestDoctorReplacesDivergingMember(t *testing.T) {
	t.Parallel()
	cluster, _ := strangeMember(t)
	harness.Must(t, cluster.Run())
	pasteRemedy(t, "hashes", "--endpoints", cluster.Members[0].Endpoint)
	cluster.Forget(cluster.Members[2])
	learner := cluster.Join("")
	client := harness.NewClient(t, cluster.Members[0])
	if !harness.Eventually(harness.Patience(), func() bool {
		_, err := client.MemberAddAsLearner(harness.Context(t), []string{learner.PeerURL})
		return err == nil
	}) {
		t.Fatal("the learner was not added")
	}
	harness.Must(t, learner.Run())
	pasteRemedy(t, "tolerance", "--endpoints", cluster.Members[0].Endpoint)
}

// TestDoctorSecured examines one member with TLS and authentication.
func TestDoctorSecured(t *testing.T) {
	t.Parallel()
	for name, skipped := range map[string]string{"chorad": "",
		"etcd": "separate-clusters repair disk compaction stall clients refusals deleted-roles memory file-system unsafe settings rejoin application-certificates backup"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			program := harness.Chorad(t)
			if name == "etcd" {
				program = harness.Tool(t, "etcd")
			}
			f := harness.NewTLSFiles(t)
			s := harness.StartTLS(t, program, f.Args(append(expiringCertificate(f),
				"--bcrypt-cost", "4")...)...)
			harness.EnableAuthOverTLS(t, f, s)
			args := []string{"--endpoints", s.Endpoint, "--cacert", f.Path("ca.pem"),
				"--cert", f.Path("client.pem"), "--key", f.Path("client.key"), "--user"}
			d := harness.Diagnose(t, append(args, "root:x")...)
			// A slow disk may add a critical finding.
			d.Want(t, max(d.Code, 3), "warning tolerance : Voting members: 1",
				`warning certificates default: .*expires in 5\.0 days`)
			if d.WantSkipped() != skipped {
				t.Errorf("skipped %+v", d.Skipped)
			}
			if got := harness.RunChorad(t, harness.DoctorArgs(append(args, "root:wrong")...)...); got.Code != 1 ||
				!strings.Contains(got.Stderr, "authentication failed") {
				t.Errorf("%+v", got)
			}
		})
	}
}
