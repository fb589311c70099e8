package setups

import (
	"strings"
	"testing"

	"chorad.tests/api/harness"
)

func TestVariablesOfOtherPrograms(t *testing.T) {
	t.Parallel()
	ignored := []string{"ETCD_BACKUP_RETENTION=7", "ETCD_BACKUP_BASE_INTERVAL=0", "ETCD_BACKUP_S3_ENDPOINT=minio:9000",
		"ETCD_BACKUP_S3_INSTANCE_ROLE=etcd-backup", "ETCD_BACKUP_URL=https://backup.example/etcd",
		"ETCD_AUTO_DEFRAG=0 3 * * *", "ETCD_AUTO_DEFRAG_THRESHOLD_MEGABYTES=half", "ETCD_CONSOLE_READ_ONLY=yes",
		"ETCD_CLUSTER_DIR=" + harness.TempDir(t), "ETCD_DEBUG=on", "ETCD_PROXY=http://proxy:3128"}
	unknown := []string{"ETCD_BACKUP_DIR=/backups", "ETCD_BACKUP_INTERVAL=60", "ETCD_BACKUP_S3_BUCKET=b",
		"ETCD_PORT=tcp://10.0.0.1:2379", "ETCD_SERVICE_HOST=10.0.0.1", "ETCD_ROOT_PASSWORD=x"}
	s := harness.Start(t, harness.Options{Env: append(unknown, ignored...)})
	for _, variable := range ignored {
		name, _, _ := strings.Cut(variable, "=")
		s.AwaitLog(t, `"environment variable is ignored","environment-variable":"`+name+`"`)
	}
	s.AwaitLog(t, "the default of --auto-defrag-threshold-megabytes applies. Expected a size")
}

func TestMistakesInFeaturesInUse(t *testing.T) {
	t.Parallel()
	dir := harness.TempDir(t)
	for _, c := range []struct{ env, args, want string }{
		{"ETCD_BACKUP_RETENTION=7 ETCD_BACKUP_URL=file://" + dir, "", "invalid value .* ETCD_BACKUP_RETENTION"},
		{"ETCD_BACKUP_RETENTION=7", "--backup-url=file://" + dir, "invalid value .* ETCD_BACKUP_RETENTION"},
		{"ETCD_BACKUP_URL=fiel://" + dir, "", "ETCD_BACKUP_URL or --backup-url: "},
		{"ETCD_CONSOLE_READ_ONLY=yes ETCD_LISTEN_CONSOLE_URLS=http://127.0.0.1:0", "", "invalid value"},
		{"ETCD_TLS_RECHECK_CONNECTIONS=yes", "", "invalid value"},
		{"ETCD_CLUSTER_DIR=" + dir + "/lost ETCD_LISTEN_JOIN_URLS=https://127.0.0.1:0", "", "--cluster-dir: "},
		{"ETCD_AUTO_REPAIR=no", "", "invalid value"},
		{"ETCD_AUTO_REJOIN=yes", "", "invalid value"},
		{"ETCD_MEMORY_BUDGET_MEGABYTES=256M", "", "invalid value"},
		{"ETCD_SCRUB_INTERVAL=7", "", "invalid value"},
		{"ETCD_LEADER_PRIORITY=-1", "", "invalid value"},
		{"ETCD_REDIRECT_CLIENTS=no", "", "invalid value"},
		{"ETCD_PROXY=on", "", "no v2 proxy"},
	} {
		args := append(harness.New(t, harness.Options{}).Flags(), strings.Fields(c.args)...)
		harness.Command(t, harness.Patience(), "", strings.Fields(c.env), harness.Chorad(t), args...).Expect(t, 1, c.want)
	}
}
