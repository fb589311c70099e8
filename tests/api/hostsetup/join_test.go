package hostsetup

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func backUpNow(h *harness.ManagedHost) {
	h.T.Helper()
	harness.Command(h.T, 3*harness.Patience(), "", nil, "sh", "-ec", `. "$1"; exec "$0" backup now`,
		h.Binary, filepath.Join(h.Dir, "etcdctl.env")).Expect(h.T, 0, "is stored")
}

// lead makes `to` the leader.
func lead(from, to *harness.ManagedHost) {
	from.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience())
	defer cancel()
	status, err := to.Client(to).Status(ctx, "https://"+to.Port(0))
	harness.Must(from.T, err)
	if status.Leader != status.Header.MemberId {
		_, err = from.Client(from).MoveLeader(ctx, status.Header.MemberId)
		harness.Must(from.T, err)
	}
}

// Members are listed by ID, and only the leader accepts a promotion by a certificate's user.
func TestJoinAsksTheLeader(t *testing.T) {
	t.Parallel()
	hosts := harness.StartManaged(t, 2)
	ctx, cancel := context.WithTimeout(context.Background(), harness.Patience())
	defer cancel()
	list, err := hosts[0].Client(hosts[0]).MemberList(ctx)
	harness.Must(t, err)
	if list.Members[1].Name == "m2" {
		lead(hosts[0], hosts[1])
	}
	third := hosts[0].Add("m3")
	log := hosts[0].Member.Output() + hosts[1].Member.Output()
	// After an election during the join, the new member may have asked the former leader.
	if count := strings.Count(log, "failed to promote"); count > 0 &&
		strings.Count(third.Member.Output(), `"leader elected"`) <= 1 {
		t.Errorf("the members have logged %d failed promotions", count)
	}
	// A member refuses additions for 5 s after m2 has connected, and m3 tries about 8 times.
	if count := strings.Count(log, "rejecting member add"); count > 4 {
		t.Errorf("the members have logged %d refused additions", count)
	}
}

func TestJoinCopiesSettings(t *testing.T) {
	t.Parallel()
	share := filepath.Join(harness.Memory(t), `it's "$a" \ `+"`b`", "prod")
	m1 := harness.StartManaged(t, 1, "--backup-url", "file://"+share, "--max-txn-ops=200",
		"--feature-gates", "CompactHashCheck=true", "--feature-gates=InitialCorruptCheck=true")[0]
	backUpNow(m1)
	// An operator changes the settings later. Only those of the running member count.
	text, err := os.ReadFile(settingsFile(m1))
	harness.Must(t, err)
	harness.WriteFile(t, settingsFile(m1), string(text)+"ETCD_QUOTA_BACKEND_BYTES=4000000000\n"+
		"ETCD_BACKUP_RETENTION=3d\nETCD_AUTO_COMPACTION_RETENTION=\n"+
		"ETCD_DISTRIBUTED_TRACING_SERVICE_NAME='a\nETCD_UNSAFE_NO_FSYNC=true'\n", 0o600)
	m1.Restart()
	harness.WriteFile(t, settingsFile(m1), string(text), 0o600)

	m2 := harness.NewManagedHost(t, "m2")
	token := m1.Invite("m2")
	out := m2.Run("join", token, "--max-txn-ops", "300")
	for _, want := range []string{"--quota-backend-bytes=4000000000", "--max-txn-ops=200 (overridden",
		"Not copied:\n  --distributed-tracing-service-name"} {
		if !strings.Contains(out, want) {
			t.Errorf("join did not print %q:\n%s", want, out)
		}
	}
	requireVariables(m2, map[string]string{"ETCD_BACKUP_URL": "file://" + share, "ETCD_MAX_TXN_OPS": "300",
		"ETCD_QUOTA_BACKEND_BYTES": "4000000000", "ETCD_BACKUP_RETENTION": "72h0m0s",
		"ETCD_FEATURE_GATES": "CompactHashCheck=true,InitialCorruptCheck=true", "ETCD_AUTO_REJOIN": "true",
		"ETCD_AUTO_COMPACTION_RETENTION": "", "ETCD_UNSAFE_NO_FSYNC": ""})
	m2.FinishSetup()
	lead(m1, m2)
	harness.Must(t, harness.ManagedPut(m2.Client(m2), "key"))
	backUpNow(m2)
}

func TestJoinNeedsTheSameLocation(t *testing.T) {
	t.Parallel()
	// Through /proc/self/cwd, one URL leads to different directories, as it does on a host
	// that has not mounted the share.
	share, local := harness.Memory(t), harness.Memory(t)
	m1 := harness.NewManagedHost(t, "m1")
	m1.Run("init", "--name", "m1")
	m1.Command = fmt.Sprintf("cd '%s'; export ETCD_BACKUP_URL=file:///proc/self/cwd/prod; %s", share, m1.Command)
	m1.FinishSetup()
	backUpNow(m1)
	harness.Must(t, os.Mkdir(local+"/prod", 0o700))
	m2, token := harness.NewManagedHost(t, "m2"), m1.Invite("m2")
	joinIn := func(dir string) harness.Result {
		return harness.Command(t, 3*harness.Patience(), token, nil, "env", "-C", dir, m2.Binary, "cluster", "join",
			"--dir", m2.Dir, "--host", m2.Address, "--port", fmt.Sprint(m2.FirstPort))
	}
	joinIn(local).Expect(t, 1, "does not see the cluster's backup")
	requireMembers(m1, 1)
	joinIn(share).Expect(t, 0, "")
	requireMembers(m1, 2)
}

func TestJoinWhileBackupIsDown(t *testing.T) {
	t.Parallel()
	share := filepath.Join(harness.Memory(t), "prod")
	m1 := harness.StartManaged(t, 1, "--backup-url", "file://"+share, "--backup-retention=72h")[0]
	backUpNow(m1)
	harness.Must(t, os.Rename(share, share+".away"))
	m2 := harness.NewManagedHost(t, "m2")
	m2.Run("join", m1.Invite("m2"), "--skip-backup-check")
	requireVariables(m2, map[string]string{"ETCD_BACKUP_URL": "file://" + share, "ETCD_BACKUP_RETENTION": "72h0m0s"})
	m2.FinishSetup()
	if _, err := os.Stat(share); err == nil {
		t.Error("the missing backup directory was created")
	}
}

func requireMembers(h *harness.ManagedHost, count int) {
	h.T.Helper()
	list, err := h.Client(h).MemberList(context.Background())
	harness.Must(h.T, err)
	if len(list.Members) != count {
		h.T.Fatalf("want %d members, got %v", count, list.Members)
	}
}

func TestJoinCopiesNoCredentials(t *testing.T) {
	t.Parallel()
	s3 := harness.StartS3(t)
	m1 := harness.NewManagedHost(t, "m1")
	// The shell's variables are neither used nor saved.
	m1.Env = s3.Env("HOME=" + harness.Memory(t))
	init := []string{"init", "--name", "m1", "--backup-url", s3.URL("prod")}
	m1.Fails("not in this shell", append(init, "--backup-s3-endpoint", s3.Endpoint)...)
	m1.Env = nil
	// The inviter's endpoint comes from a profile. Neither sh nor systemd reads all of these lines.
	keys := "; keys\rexport AWS_ACCESS_KEY_ID=" + harness.S3AccessKey + "\r\nAWS_SECRET_ACCESS_KEY=" +
		harness.S3SecretKey + "\r\n"
	profile := filepath.Join(harness.Memory(t), "config")
	harness.WriteFile(t, profile, "[default]\nendpoint_url = "+s3.Endpoint+"\nregion = "+harness.S3Region, 0o600)
	m2 := harness.NewManagedHost(t, "m2")
	harness.Must(t, os.MkdirAll(m1.Dir, 0o700))
	harness.WriteFile(t, settingsFile(m1), keys+"NO_PROXY=a\nAWS_CONFIG_FILE="+profile, 0o644)
	m1.Run(init...)
	m1.FinishSetup()
	backUpNow(m1)

	token := m1.Invite("m2")
	harness.Must(t, os.MkdirAll(m2.Dir, 0o700))
	// If the endpoint were not copied, this closed port would be used.
	keys += "AWS_ENDPOINT_URL=http://" + harness.FreeAddress(t) + "\n"
	harness.WriteFile(t, settingsFile(m2), keys+"AWS_SECRET_ACCESS_KEY=wrong", 0o644)
	m2.Try(token, "join").Expect(t, 1, `(?s)the variable AWS_SECRET_ACCESS_KEY.*--skip-backup-check`)
	harness.WriteFile(t, settingsFile(m2), keys, 0o644)
	m2.Try(token, "join", "--backup-url", s3.URL("other")).Expect(t, 1, "does not see the cluster's backup")
	requireMembers(m1, 1)
	m2.Run("join", token)
	for _, h := range []*harness.ManagedHost{m1, m2} {
		info, err := os.Stat(settingsFile(h))
		harness.Must(t, err)
		if info.Mode().Perm() != 0o600 {
			t.Errorf("the settings of %s have the mode %v", h.Name, info.Mode())
		}
	}
}

func TestJoinNamesClosedPort(t *testing.T) {
	t.Parallel()
	m1 := harness.StartManaged(t, 1)[0]
	m2, token := harness.NewManagedHost(t, "m2"), m1.Invite("m2")
	m1.Command = strings.Replace(m1.Command, "exec ", "ETCD_LISTEN_PEER_URLS=https://"+m1.Port(10)+"; exec ", 1)
	m1.Restart()
	m2.Fails(fmt.Sprintf("cannot reach the peer port %d of %s", m1.FirstPort+1, m1.Address), "join", token)
	requireMembers(m1, 1)
	// The member list decides which port that is.
	list, err := m1.Client(m1).MemberList(context.Background())
	harness.Must(t, err)
	_, err = m1.Client(m1).MemberUpdate(context.Background(), list.Members[0].ID, []string{"https://" + m1.Port(10)})
	harness.Must(t, err)
	m2.Run("join", token)
}

// The inviting member probes the ports that a request names. An older host names none.
func TestInviterProbesPorts(t *testing.T) {
	t.Parallel()
	m1 := harness.StartManaged(t, 1)[0]
	m2, token := harness.NewManagedHost(t, "m2"), m1.Invite("m2")
	secret := token[strings.LastIndex(token, ",")+1:]
	for fields, closed := range map[string]int{
		"": 0,
		fmt.Sprintf(`,"address":%q,"port":%d`, m2.Address, m2.FirstPort): m2.FirstPort + 1,
	} {
		var response string
		// The join port closes connections that exceed its rate limit.
		harness.Await(t, "a response", func() bool {
			conn, err := tls.Dial("tcp", m1.Port(3), m1.TLS("ca", "admin"))
			if err != nil {
				return false
			}
			defer conn.Close()
			fmt.Fprintf(conn, `{"version":1,"name":"m2","secret":%q,"claim":"%064d"%s}`+"\n", secret, 0, fields)
			response, err = bufio.NewReader(conn).ReadString('\n')
			return err == nil
		})
		if want := fmt.Sprintf(`"closedPort":%d}`, closed); !strings.Contains(response, want) {
			t.Errorf("the response to %q lacks %s", fields, want)
		}
	}
	m1.AwaitLog("the invited host runs an older chorad")
}

// Without its peer port, a member that needs a snapshot never becomes ready.
func TestUnreadyMemberNamesClosedPort(t *testing.T) {
	t.Parallel()
	m1 := harness.StartManaged(t, 1)[0]
	// The log of a restored member begins with a snapshot.
	m1.Member.Stop(harness.Patience())
	data, peer := filepath.Join(m1.Dir, "data"), "https://"+m1.Port(1)
	harness.Must(t, os.Rename(data, data+".old"))
	harness.Command(t, harness.Patience(), "", nil, m1.Binary, "snapshot", "restore", data+".old", "--skip-hash-check",
		"--data-dir", data, "--name", "m1", "--initial-cluster", "m1="+peer,
		"--initial-advertise-peer-urls", peer).Expect(t, 0, "")
	m1.Restart()
	m2 := harness.NewManagedHost(t, "m2")
	m2.Run("join", m1.Invite("m2"))
	m2.Command = strings.Replace(m2.Command, "exec ", "ETCD_LISTEN_PEER_URLS=https://"+m2.Port(10)+"; exec ", 1)
	m2.Launch()
	m2.AwaitLog(fmt.Sprintf("check the firewall for port %d", m2.FirstPort+1))
	if strings.Contains(m2.Member.Output(), "ready to serve client requests") {
		t.Error("the member needed no snapshot")
	}
}
