package usedcluster

// Compares what each member reports with the record.

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// compare returns the lines that only one side has.
func compare(what string, got, want []string) error {
	var lines []string
	for _, side := range []struct {
		label      string
		has, lacks []string
	}{{"missing:   ", want, got}, {"unexpected:", got, want}} {
		only := slices.DeleteFunc(slices.Sorted(slices.Values(side.has)), func(line string) bool { return slices.Contains(side.lacks, line) })
		for _, line := range only[:min(len(only), 5)] {
			lines = append(lines, fmt.Sprintf("  %s %s", side.label, line))
		}
		if len(only) > 5 {
			lines = append(lines, fmt.Sprintf("  %s %d more", side.label, len(only)-5))
		}
	}
	if len(lines) == 0 && len(got) == len(want) {
		return nil
	}
	return fmt.Errorf("%s (%d, want %d):\n%s", what, len(got), len(want), strings.Join(lines, "\n"))
}

// check compares every running member, and reports all that differ.
func (l *lab) check() {
	var differences []error
	for _, h := range l.running() {
		differences = append(differences, l.differences(h))
	}
	if err := errors.Join(differences...); err != nil {
		fail("%v", err)
	}
}

func (l *lab) checkMember(h *host) {
	if err := l.differences(h); err != nil {
		fail("%v", err)
	}
}

// differences waits until the member has applied all acknowledged entries, and then reads once.
func (l *lab) differences(h *host) error {
	var err error
	if h.learner || l.status(h).IsLearner {
		// A learner serves only its status, serializable reads, and its peer URL.
		l.awaitApplied(h)
		err = errors.Join(l.compareKeys(h, true), l.comparePeerMembers(h))
	}
	if !h.learner && err == nil {
		err = errors.Join(l.compareKeys(h, false), l.compareMembers(h, call(l, h, h.cluster().MemberList, &pb.MemberListRequest{}).Members),
			l.compareHash(h), l.compareLeases(h), l.compareAuth(h), l.compareAuthRevision(h), l.compareAlarms(h))
	}
	if err != nil {
		return fmt.Errorf("%v differs from the record in its\n%w", h, err)
	}
	return nil
}

// awaitApplied waits until the member has applied every entry that a voter knows to be committed.
func (l *lab) awaitApplied(h *host) {
	var committed uint64
	for _, voter := range l.runningVoters() {
		committed = max(committed, l.status(voter).RaftIndex)
	}
	l.await(fmt.Sprint(h, " to apply the log"), func() error {
		if applied := l.status(h).RaftAppliedIndex; applied < committed {
			return fmt.Errorf("it is at index %d of %d", applied, committed)
		}
		return nil
	})
}

func describeMember(m *pb.Member) string {
	return fmt.Sprintf("%016x name=%q peer=%v client=%v learner=%v", m.ID, m.Name, m.PeerURLs, m.ClientURLs, m.IsLearner)
}

func (l *lab) compareMembers(of *host, members []*pb.Member) error {
	var got, want []string
	for _, m := range members {
		if slices.ContainsFunc(l.members, func(h *host) bool { return h.disputed && h.id == m.ID }) {
			m.IsLearner = true
		}
		got = append(got, describeMember(m))
	}
	for _, h := range l.members {
		if h == of.overlooks && !slices.ContainsFunc(members, func(m *pb.Member) bool { return m.ID == h.id }) {
			continue
		}
		m := &pb.Member{ID: h.id, PeerURLs: []string{h.PeerURL}, IsLearner: h.learner}
		if h.published {
			m.Name, m.ClientURLs = h.Name, []string{h.ClientURL}
		}
		want = append(want, describeMember(m))
	}
	return compare("members", got, want)
}

// comparePeerMembers uses the list that the member gives to joining members.
func (l *lab) comparePeerMembers(h *host) error {
	var members []*pb.Member
	if err := l.peerPort.getJSON(h.PeerURL+"/members", &members); err != nil {
		return err
	}
	return l.compareMembers(h, members)
}

func describeKey(kv *mvccpb.KeyValue) string {
	return fmt.Sprintf("%s=%s created=%d modified=%d version=%d lease=%x", kv.Key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease)
}

func (l *lab) compareKeys(h *host, serializable bool) error {
	response := call(l, h, h.kv().Range, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Serializable: serializable})
	var got, want []string
	for _, kv := range response.Kvs {
		got = append(got, describeKey(kv))
	}
	for _, kv := range l.keys {
		want = append(want, describeKey(kv))
	}
	return compare("keys", got, want)
}

func (l *lab) compareHash(h *host) error {
	const format = "%d at revision %d, compacted at %d"
	response := call(l, h, h.maintenance().HashKV, &pb.HashKVRequest{})
	return compare("HashKV", []string{fmt.Sprintf(format, response.Hash, response.Header.Revision, response.CompactRevision)},
		[]string{fmt.Sprintf(format, l.hashKV(), l.revision, l.compacted)})
}

// compareLeases gets the TTL and the keys from the leader, whichever member it asks.
func (l *lab) compareLeases(h *host) error {
	const format = "%x ttl=%d keys=%s"
	var got, want []string
	for _, lease := range call(l, h, h.lease().LeaseLeases, &pb.LeaseLeasesRequest{}).Leases {
		response := call(l, h, h.lease().LeaseTimeToLive, &pb.LeaseTimeToLiveRequest{ID: lease.ID, Keys: true})
		slices.SortFunc(response.Keys, slices.Compare)
		got = append(got, fmt.Sprintf(format, lease.ID, response.GrantedTTL, response.Keys))
	}
	for id, ttl := range l.leases {
		want = append(want, fmt.Sprintf(format, id, ttl, l.keysOfLease(id)))
	}
	return compare("leases", got, want)
}

func (l *lab) compareAlarms(h *host) error {
	var got, want []string
	for _, alarm := range call(l, h, h.maintenance().Alarm, &pb.AlarmRequest{}).Alarms {
		got = append(got, fmt.Sprintf("%v of %x", alarm.Alarm, alarm.MemberID))
	}
	if l.alarmedID != 0 {
		want = append(want, fmt.Sprintf("NOSPACE of %x", l.alarmedID))
	}
	return compare("alarms", got, want)
}

// compareAuth also logs in as each user, which shows the password and whether authentication is on.
func (l *lab) compareAuth(h *host) error {
	var got, want []string
	for _, name := range call(l, h, h.auth().UserList, &pb.AuthUserListRequest{}).Users {
		roles := call(l, h, h.auth().UserGet, &pb.AuthUserGetRequest{Name: name}).Roles
		_, err := try(l, h, h.auth().Authenticate, &pb.AuthenticateRequest{Name: name, Password: l.users[name].password})
		got = append(got, fmt.Sprintf("user %s roles=%s login=%v", name, roles, err == nil))
	}
	for name, u := range l.users {
		want = append(want, fmt.Sprintf("user %s roles=[%s] login=%v", name, u.role, l.auth))
	}
	for _, name := range call(l, h, h.auth().RoleList, &pb.AuthRoleListRequest{}).Roles {
		line := "role " + name
		// Since 3.5, etcd invents a permission for root.
		if name != "root" {
			for _, p := range call(l, h, h.auth().RoleGet, &pb.AuthRoleGetRequest{Role: name}).Perm {
				line += fmt.Sprintf(" %v %s to %s", p.PermType, p.Key, p.RangeEnd)
			}
		}
		got = append(got, line)
	}
	for name, prefix := range l.roles {
		line := "role " + name
		if prefix != "" {
			line += fmt.Sprintf(" READ %s to %[1]s~", prefix)
		}
		want = append(want, line)
	}
	return compare("users and roles", got, want)
}

// compareAuthRevision reads the revision from a token, because etcd 3.4 has no AuthStatus.
func (l *lab) compareAuthRevision(h *host) error {
	if !l.auth {
		return nil
	}
	response, err := try(l, h, h.auth().Authenticate, &pb.AuthenticateRequest{Name: "root", Password: l.users["root"].password})
	_, payload, _ := strings.Cut(response.GetToken(), ".")
	payload, _, _ = strings.Cut(payload, ".")
	text, decodeErr := base64.RawURLEncoding.DecodeString(payload)
	var claims struct{ Revision uint64 }
	if err := cmp.Or(err, decodeErr, json.Unmarshal(text, &claims)); err != nil {
		return fmt.Errorf("token of root: %w", err)
	}
	l.authRevision = cmp.Or(l.authRevision, claims.Revision)
	return compare("auth revision", []string{fmt.Sprint(claims.Revision)}, []string{fmt.Sprint(l.authRevision)})
}
