package usedcluster

// Changes keys, leases, alarms, users and roles, and records the changes.

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// guardKey is written by every transaction, and compared first. A repeated transaction therefore
// takes effect exactly once, and the record knows every revision.
const guardKey = "guard"

// noChange goes through the Raft log and changes nothing, also during NOSPACE.
var noChange = &pb.DeleteRangeRequest{Key: []byte("absent")}

// nextWrite returns a transaction of random puts and deletions.
func (l *lab) nextWrite() (*pb.TxnRequest, []edit) {
	edits := []edit{{key: guardKey, value: l.unique("write")}, {key: l.unique("once/"), value: "v"}}
	leases := append(slices.Sorted(maps.Keys(l.leases)), 0)
	for _, n := range l.rng.Perm(12)[:3] {
		e := edit{key: fmt.Sprint("key/", n)}
		if l.keys[e.key] == nil || l.rng.IntN(3) > 0 {
			e.value, e.lease = l.unique("value"), leases[l.rng.IntN(len(leases))]
		}
		edits = append(edits, e)
	}
	txn := &pb.TxnRequest{Compare: []*pb.Compare{{Key: []byte(guardKey), Target: pb.Compare_VERSION,
		TargetUnion: &pb.Compare_Version{Version: l.keys[guardKey].GetVersion()}}}}
	for _, e := range edits {
		op := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{
			RequestPut: &pb.PutRequest{Key: []byte(e.key), Value: []byte(e.value), Lease: e.lease}}}
		if e.value == "" {
			op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(e.key)}}
		}
		txn.Success = append(txn.Success, op)
	}
	return txn, edits
}

// write sends the next transaction to a voter. During NOSPACE, the voter must refuse it.
func (l *lab) write(h *host) {
	l.disarmOrphan()
	txn, edits := l.nextWrite()
	if l.alarmedID == 0 {
		l.commit(h, txn, edits)
		return
	}
	// The guard is false, because etcd 3.4 may replay a refused entry after the alarm has ended.
	txn.Compare[0].TargetUnion = &pb.Compare_Version{Version: -1}
	refused(l, h, h.kv().Txn, txn, rpctypes.ErrGRPCNoSpace)
}

func (l *lab) commit(h *host, txn *pb.TxnRequest, edits []edit) {
	response := call(l, h, h.kv().Txn, txn)
	l.apply(edits)
	if response.Header.Revision != l.revision {
		fail("%v is at revision %d after a write (guard held: %v), but %d were acknowledged",
			h, response.Header.Revision, response.Succeeded, l.revision)
	}
}

// appendEntries appends at least that many entries to the Raft log.
func (l *lab) appendEntries(h *host, count int) {
	var left atomic.Int64
	left.Store(int64(count))
	l.await("entries to be appended", func() error {
		call(l, h, h.kv().DeleteRange, noChange)
		var clients sync.WaitGroup
		for range min(count, 64) {
			clients.Go(func() {
				for left.Load() > 0 {
					ctx, cancel := l.context(5 * electionTimeout)
					_, err := h.kv().DeleteRange(ctx, noChange)
					cancel()
					if err != nil {
						return
					}
					left.Add(-1)
				}
			})
		}
		clients.Wait()
		if left.Load() > 0 {
			return fmt.Errorf("%d are left", left.Load())
		}
		return nil
	})
}

func (l *lab) churn() {
	count := 0
	for _, h := range l.runningVoters() {
		count = max(count, h.setup.retainedEntries())
	}
	l.appendEntries(l.anyVoter(), count)
}

func (l *lab) changeLeases() {
	h := l.anyVoter()
	for range 2 {
		id, ttl := 1+l.rng.Int64N(1<<62), 7200+l.rng.Int64N(7200)
		call(l, h, h.lease().LeaseGrant, &pb.LeaseGrantRequest{ID: id, TTL: ttl}, rpctypes.ErrGRPCLeaseExist)
		l.leases[id] = ttl
		l.write(h)
	}
	id := slices.Min(slices.Collect(maps.Keys(l.leases)))
	call(l, h, h.lease().LeaseRevoke, &pb.LeaseRevokeRequest{ID: id}, rpctypes.ErrGRPCLeaseNotFound)
	var deletions []edit
	for _, key := range l.keysOfLease(id) {
		deletions = append(deletions, edit{key: key})
	}
	l.apply(deletions)
	delete(l.leases, id)
}

func (l *lab) compact(physical bool) {
	h := l.anyVoter()
	l.write(h)
	l.compacted = l.revision - l.rng.Int64N(2)
	call(l, h, h.kv().Compact, &pb.CompactionRequest{Revision: l.compacted, Physical: physical}, rpctypes.ErrGRPCCompacted)
}

func (l *lab) defragment(name string) {
	h := l.host(name)
	call(l, h, h.maintenance().Defragment, &pb.DefragmentRequest{})
}

func (l *lab) setAlarm(action pb.AlarmRequest_AlarmAction) {
	h := l.anyVoter()
	call(l, h, h.maintenance().Alarm, &pb.AlarmRequest{Action: action, MemberID: l.alarmedID, Alarm: pb.AlarmType_NOSPACE})
}

func (l *lab) raiseAlarm() {
	l.alarmedID = l.anyVoter().id
	l.setAlarm(pb.AlarmRequest_ACTIVATE)
}

func (l *lab) disarm() {
	l.setAlarm(pb.AlarmRequest_DEACTIVATE)
	l.alarmedID = 0
}

// disarmOrphan ends the alarm of a former member once a voter runs chorad. Unlike etcd, chorad does
// so by itself when it leads, at a time that the record cannot know.
func (l *lab) disarmOrphan() {
	if l.alarmedID != 0 && slices.ContainsFunc(l.runningVoters(), runsChorad) &&
		!slices.ContainsFunc(l.members, func(h *host) bool { return h.id == l.alarmedID }) {
		l.disarm()
	}
}

func (l *lab) addUser(name, role string) {
	h, u := l.anyVoter(), user{l.unique("password"), role}
	call(l, h, h.auth().RoleAdd, &pb.AuthRoleAddRequest{Name: role}, rpctypes.ErrGRPCRoleAlreadyExist)
	call(l, h, h.auth().UserAdd, &pb.AuthUserAddRequest{Name: name, Password: u.password,
		Options: &authpb.UserAddOptions{}}, rpctypes.ErrGRPCUserAlreadyExist)
	call(l, h, h.auth().UserGrantRole, &pb.AuthUserGrantRoleRequest{User: name, Role: role})
	l.users[name], l.roles[role], l.authRevision = u, "", 0
}

// changeUsers adds a user with a role. It also deletes an older user, or its role, or changes its password.
func (l *lab) changeUsers() {
	older := slices.DeleteFunc(slices.Sorted(maps.Keys(l.users)), func(name string) bool { return name == "root" })
	h, role, prefix := l.anyVoter(), l.unique("role"), l.unique("prefix")
	l.addUser(l.unique("user"), role)
	call(l, h, h.auth().RoleGrantPermission, &pb.AuthRoleGrantPermissionRequest{Name: role,
		Perm: &authpb.Permission{Key: []byte(prefix), RangeEnd: []byte(prefix + "~")}})
	l.roles[role] = prefix
	// Only chorad has AuthStatus at every cluster version.
	if runsChorad(h) && call(l, h, h.auth().AuthStatus, &pb.AuthStatusRequest{}).Enabled != l.auth {
		fail("%v does not report that authentication is enabled=%v", h, l.auth)
	}
	if len(older) == 0 {
		return
	}
	name := older[l.rng.IntN(len(older))]
	u := l.users[name]
	switch kind := l.rng.IntN(3); {
	case kind == 0:
		call(l, h, h.auth().UserDelete, &pb.AuthUserDeleteRequest{Name: name}, rpctypes.ErrGRPCUserNotFound)
		delete(l.users, name)
	case kind == 1 && u.role != "":
		call(l, h, h.auth().RoleDelete, &pb.AuthRoleDeleteRequest{Role: u.role}, rpctypes.ErrGRPCRoleNotFound)
		delete(l.roles, u.role)
		l.users[name] = user{password: u.password}
	default:
		u.password = l.unique("password")
		call(l, h, h.auth().UserChangePassword, &pb.AuthUserChangePasswordRequest{Name: name, Password: u.password})
		l.users[name] = u
	}
}

func (l *lab) enableAuth() {
	if _, exists := l.users["root"]; !exists {
		l.addUser("root", "root")
	}
	h := l.anyVoter()
	call(l, h, h.auth().AuthEnable, &pb.AuthEnableRequest{})
	l.auth, l.authRevision = true, 0
}

func (l *lab) disableAuth() {
	h := l.anyVoter()
	call(l, h, h.auth().AuthDisable, &pb.AuthDisableRequest{})
	l.auth, l.token = false, ""
}
