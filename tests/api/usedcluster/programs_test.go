package usedcluster

// The server programs, and what the generator has to know about each.

import (
	"fmt"
	"testing"
	"time"

	"chorad.tests/api/harness"
)

type program struct {
	name        string // the file in the tools folder
	restorer    string // the tool of the same release that restores snapshots
	minor       int
	catchupFlag string // empty if the program always keeps 5,000 entries for lagging members
	// updatePromotes is etcd's bug 21736: a change of a learner's peer URL makes it a voter in the
	// member table, but not in Raft's configuration.
	updatePromotes bool
}

const catchupFlag, oldCatchupFlag = "--snapshot-catchup-entries", "--experimental-snapshot-catchup-entries"

var (
	etcd34   = &program{"etcd-3.4", "etcdctl-3.4", 4, "", true}
	etcd350  = &program{"etcd-3.5.0", "etcdutl-3.5.0", 5, "", true}
	etcd3516 = &program{"etcd-3.5.16", "etcdutl-3.5.16", 5, oldCatchupFlag, true}
	etcd35   = &program{"etcd-3.5", "etcdutl-3.5", 5, oldCatchupFlag, false}
	etcd36   = &program{"etcd-3.6", "etcdutl-3.6", 6, catchupFlag, false}
	etcd37   = &program{"etcd", "etcdutl", 7, catchupFlag, false}
	chorad   = &program{"chorad", "chorad", 7, catchupFlag, false}
)

// upgrades lists the programs that can follow each one. etcd's upgrade guide requires the newest
// 3.5 before 3.6, because that repairs the member table in the database.
var upgrades = map[*program][]*program{
	etcd34:   {etcd350, etcd3516, etcd3516, etcd35},
	etcd350:  {etcd3516, etcd35},
	etcd3516: {etcd35},
	etcd35:   {etcd36},
	etcd36:   {etcd37},
}

func (p *program) String() string {
	if p == etcd37 {
		return "etcd-3.7"
	}
	return p.name
}

func toolPath(t *testing.T, name string) string {
	if name == chorad.name {
		return harness.Chorad(t)
	}
	return harness.OldTool(t, name)
}

const (
	electionTimeout = 200 * time.Millisecond
	// shortCatchup exceeds the entries of any step but a churn, so that a member only needs a
	// snapshot where the plan says so.
	shortCatchup = 200
)

// setup is the program and the settings with which a member starts.
type setup struct {
	*program
	snapshotCount int // 0 is the program's default, which no run reaches
	maxLearners   int
}

func (s setup) String() string {
	text := s.program.String()
	if s.snapshotCount != 0 {
		text += fmt.Sprint(" --snapshot-count=", s.snapshotCount)
	}
	if s.maxLearners != 1 {
		text += fmt.Sprint(" --max-learners=", s.maxLearners)
	}
	return text
}

func (s setup) flags() []string {
	flags := []string{"--logger=zap", "--pre-vote", "--bcrypt-cost=4", "--strict-reconfig-check=false",
		fmt.Sprint("--election-timeout=", electionTimeout.Milliseconds()),
		fmt.Sprint("--heartbeat-interval=", electionTimeout.Milliseconds()/5)}
	if s.snapshotCount != 0 {
		flags = append(flags, fmt.Sprint("--snapshot-count=", s.snapshotCount))
		if s.catchupFlag != "" {
			flags = append(flags, fmt.Sprint(s.catchupFlag, "=", shortCatchup))
		}
	}
	if s.maxLearners != 1 {
		flags = append(flags, fmt.Sprint("--max-learners=", s.maxLearners))
	}
	return flags
}

// retainedEntries is the number of entries after which a member has released an earlier one. etcd
// 3.7 compacts its log every 100 entries, and chorad every 256.
func (s setup) retainedEntries() int {
	if s.catchupFlag == "" {
		return 5000 + s.snapshotCount + 10
	}
	if s.program == chorad {
		return shortCatchup + 256 + 2*s.snapshotCount
	}
	return shortCatchup + max(s.snapshotCount, 100) + 10
}
