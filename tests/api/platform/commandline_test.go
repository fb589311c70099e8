package platform

// Help, suggestions, shell completion, and settings as people type or save them.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

func TestCommandLineMistakes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args string
		code int
		text string
	}{
		{"doctr", 1, `unknown command "doctr". Did you mean "chorad doctor"?`},
		{"verify", 1, `Did you mean "chorad backup verify"?`},
		{"put", 1, `"chorad help" lists the commands`},
		{"--name a data-dir b", 1, "Did you mean --data-dir?"},
		{"--data-dri x", 2, "-data-dri\nDid you mean --data-dir?"},
		{"--quota=1", 2, "Did you mean --quota-backend-bytes?"},
		{"--cert x", 2, "did you mean --cert-file?"},
		{"--endpoints x", 2, "--endpoints is a flag of a command"},
		{"backup verfy", 128, `Did you mean "chorad backup verify"?`},
		{"certs renw", 128, `Did you mean "chorad certs renew"?`},
		{"help doctr", 128, `Did you mean "chorad doctor"?`},
		{"help backup verfy", 128, `Did you mean "chorad backup verify"?`},
		{"undo --pasword=secret", 128, `--pasword for "chorad undo". Did you mean --password?`},
		{"hashkv x -rev 1", 128, `-rev for "chorad hashkv". Did you mean --rev?`},
		{"doctor -uroot:secret", 128, `unknown flag -u for`},
		{"doctor --password secret -hxy", 128, `unknown flag -x for`},
		{"check --data-dir", 128, "--data-dir requires a value"},
		{"--quota-backend-bytes 8G", 2, "Write 8GiB for powers of 1024, or 8GB for powers of 1000"},
		{"--election-timeout 1s", 2, "number of milliseconds"},
		{"--corrupt-check-time 7d", 2, "hours are the largest unit"},
		{"--backup-max-wal-bytes much", 2, "a size such as 100MB or 8GiB"},
		{"backup now --timeout 10", 128, "a positive duration such as 30s"},
		{"backup now --timeout 1d --dial-timeout 1w --command-timeout 99999999d", 128, "for --command-timeout"},
	} {
		got := harness.RunChorad(t, strings.Fields(c.args)...)
		if got.Code != c.code || !strings.Contains(got.Stderr, c.text) || got.Stdout != "" ||
			strings.Contains(got.Stderr, `"level"`) || strings.Contains(got.Stderr, "secret") {
			t.Errorf("chorad %s: want status %d and %q: %+v", c.args, c.code, c.text, got)
		}
	}
	got := harness.RunServer(t, []string{"ETCD_BACKUP_RETENTION=7", "ETCD_BACKUP_URL=file://" + harness.TempDir(t)})
	if !strings.Contains(got.Stderr, `parse error","advice":"Expected a duration such as`) {
		t.Errorf("a variable gets no advice: %+v", got)
	}
}

func TestCommandLineHelp(t *testing.T) {
	t.Parallel()
	for command, flag := range map[string]string{"help": "--help", "version": "--version",
		"help backup": "backup --help", "help backup verify": "backup verify --help", "help certs": "certs -h"} {
		if got := harness.MustRunChorad(t, strings.Fields(command)...); got == "" || got != harness.MustRunChorad(t, strings.Fields(flag)...) {
			t.Errorf("chorad %s differs from chorad %s:\n%s", command, flag, got)
		}
	}
	commands, _, found := strings.Cut(harness.MustRunChorad(t, "--help"), "\n  --name ")
	if !found || !strings.Contains(commands, "\n  chorad doctor\n") {
		t.Errorf("the commands do not precede the flags:\n%s", commands)
	}
}

// Each script gets the program and the lines, and prints each line's completions and then "END".
var completers = map[string]string{
	"bash": `source <("$1" completion bash); shift
		for line; do
			read -ra COMP_WORDS <<<"${line/=/ = }"
			[[ $line == *' ' ]] && COMP_WORDS+=('')
			COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); _chorad; echo "${COMPREPLY[@]}" END
		done`,
	"fish": `$argv[1] completion fish | source
		for line in $argv[2..]; complete -C $line | string replace -r '^--.*=|\t.*' ''; echo END; end`,
	// zsh completes only on a terminal. Its compadd is wrapped to print the matches.
	"zsh": `zmodload zsh/zpty; zpty z zsh -f; "$1" completion zsh >.script; shift
		print -r 'source ./.script
			compadd() {
				local -a m; local before=$compstate[nmatches]
				builtin compadd "$@" || return
				((compstate[nmatches] == before)) || { builtin compadd -O m "$@"; print -r -- $m >>.found; }
			}
			show() { zle complete-word; print END >>.found; BUFFER=; print "<done>" }
			zle -N show; bindkey "^I" show; print "<done>"' >.setup
		zpty -w z 'source ./.setup'; zpty -r z out '*<done>*'
		for line; do zpty -w -n z $line$'\t'; zpty -r z out '*<done>*'; done
		zpty -d z; cat .found`,
}

func TestCommandLineCompletion(t *testing.T) {
	t.Parallel()
	cases := [][2]string{
		{"do", "doctor"},
		{"backup ", "list now prune restore verify"},
		{"certs r", "renew"},
		{"help cluster inv", "invitations invite"},
		{"completion ", "bash fish zsh"},
		{"--log-f", "--log-format"},
		{"--name a --log-format ", "console json"},
		{"--log-level=de", "debug"},
		{"--pre-vote=f", "false"},
		{"--name ", ""},
		{"--config-file te", "test.db testdir"},
		{"check --data-dir te", "testdir"},
		{"--config-file ~/test.", "test.db"},
		{"check -w ", "fields json simple table"},
		{"backup list --write-out ", "json simple"},
		{"backup verify --new", "--newest"},
		{"snapshot status --progress te", "test.db testdir"},
		{"cluster start -- --initial-cluster-state ", "existing new"},
	}
	for shell, script := range completers {
		dir := harness.TempDir(t)
		harness.Archive(dir).Write("test.db", nil)
		harness.Archive(dir).Write("testdir/file", nil)
		harness.Archive(dir).Write(".run", []byte("cd "+dir+"\n"+script))
		args := []string{dir + "/.run", harness.Chorad(t)}
		for _, c := range cases {
			args = append(args, "chorad "+c[0])
		}
		got := harness.Command(t, time.Minute, "", []string{"HOME=" + dir}, shell, args...)
		results := strings.Split(strings.NewReplacer("~", "", "/", "").Replace(got.Stdout), "END")
		if len(results) != len(cases)+1 {
			t.Fatalf("%s: %+v", shell, got)
		}
		for i, c := range cases {
			words := strings.Fields(results[i])
			slices.Sort(words)
			if words := strings.Join(slices.Compact(words), " "); words != c[1] {
				t.Errorf("%s completes %q with %q, want %q", shell, c[0], words, c[1])
			}
		}
	}
}

func TestCommandLineSizes(t *testing.T) {
	t.Parallel()
	cluster := harness.NewCluster(t, harness.Options{}, harness.ThreeMembers...)
	cluster.Members[0].AddArgs("--quota-backend-bytes=8GiB", "--max-request-bytes=2MB")
	cluster.Members[1].AddArgs("--quota-backend-bytes=8589934592", "--max-request-bytes=2000000")
	cluster.Members[2].AddArgs("--quota-backend-bytes=8192Mi", "--max-request-bytes=2MiB")
	harness.Must(t, cluster.Run())
	if quota := harness.Metric(t, cluster.Members[0], "etcd_server_quota_backend_bytes"); quota != 8<<30 {
		t.Errorf("the quota is %v", quota)
	}
	// The doctor reports only the size that differs, and no other spelling.
	var d harness.Diagnosis
	if !harness.PollDoctor(func() bool {
		d = harness.Diagnose(t, "--endpoints", cluster.Members[0].Endpoint)
		return d.Has(`settings m3: .*--max-request-bytes=2097152`)
	}) || d.Has(`settings m[12]`) || d.Has(`settings .*quota`) {
		t.Errorf("the doctor found %+v", d.Findings)
	}
}

// The variables come from a file with Windows line endings, and the key was pasted.
func TestCommandLineStrayBlanks(t *testing.T) {
	t.Parallel()
	a := harness.NewArchive(t)
	key, recipient := harness.NewAgeKey(t)
	s := harness.Start(t, harness.Options{Env: []string{"ETCD_QUOTA_BACKEND_BYTES=-5\r",
		"ETCD_BACKUP_URL=\ufefffile://" + string(a) + " \r", "ETCD_BACKUP_ENCRYPT_TO=" + recipient + "\r"}})
	if quota := harness.Metric(t, s, "etcd_server_quota_backend_bytes"); quota != -1 {
		t.Errorf("without a quota, the gauge is %v", quota)
	}
	harness.AwaitUpload(t, s, harness.UploadCaughtUp)
	pasted := "\ufeff" + strings.ReplaceAll(string(harness.Archive("/").Read(key)), "\n", " \u00a0\r\n\t")
	if err := os.WriteFile(key, []byte(pasted), 0o600); err != nil {
		t.Fatal(err)
	}
	got := harness.RunServer(t, []string{"ETCD_BACKUP_URL=file://" + string(a) + "\r"},
		"backup", "verify", "--backup-identity-file", key)
	if got.Code != 0 {
		t.Errorf("verify: %+v", got)
	}
}

func TestCommandLineJoinMismatch(t *testing.T) {
	t.Parallel()
	s := harness.Start(t, harness.Options{})
	ports := harness.FreePorts(t, 2)
	peer, client := fmt.Sprint("http://127.0.0.1:", ports[0]), fmt.Sprint("http://127.0.0.1:", ports[1])
	for name, text := range map[string]string{
		"new":   `"--initial-cluster does not match the running cluster; it must not have new=` + peer + ". Add this member",
		"other": `"advice":"--name must be one of the names in --initial-cluster."`,
	} {
		got := harness.RunServer(t, nil, "--name", name, "--data-dir", filepath.Join(harness.TempDir(t), "data"),
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
			"--listen-client-urls", client, "--advertise-client-urls", client,
			"--initial-cluster-state", "existing", "--initial-cluster", "default="+s.PeerURL+",new="+peer)
		if got.Code != 1 || !strings.Contains(got.Stderr, text) {
			t.Errorf("want %s: %+v", text, got)
		}
	}
}
