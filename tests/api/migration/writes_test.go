package migration

// Draws writes of every kind, over so few names that they often meet.

import (
	"fmt"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

type randomWrites struct {
	oddEncoder
	revision int64 // a recent one
	// A transaction deletes only keys before this one, and puts only the others. If one revision deletes
	// a key and puts it, etcd loses the key in a compaction to that revision, also without a chorad member.
	pivot byte
}

func oneOf[T any](w *randomWrites, choices ...T) T { return choices[w.IntN(len(choices))] }

func (w *randomWrites) key() []byte      { return []byte{byte('a' + w.IntN(12))} }
func (w *randomWrites) rangeEnd() []byte { return oneOf(w, nil, nil, nil, nil, w.key(), []byte{0}) }
func (w *randomWrites) lease() int64     { return 1 + w.Int64N(3) }
func (w *randomWrites) name() string     { return oneOf(w, "x", "y") }

func (w *randomWrites) put() *pb.PutRequest {
	return &pb.PutRequest{Key: w.key(), Value: oneOf(w, nil, w.key()), Lease: oneOf(w, 0, 0, 0, w.lease()),
		PrevKv: w.sometimes(), IgnoreValue: w.IntN(15) == 0, IgnoreLease: w.IntN(15) == 0}
}

func (w *randomWrites) delete() *pb.DeleteRangeRequest {
	return &pb.DeleteRangeRequest{Key: w.key(), RangeEnd: w.rangeEnd(), PrevKv: w.sometimes()}
}

func (w *randomWrites) compare() *pb.Compare {
	c := &pb.Compare{Key: w.key(), RangeEnd: w.rangeEnd(), Result: pb.Compare_CompareResult(w.IntN(4)),
		Target: pb.Compare_CompareTarget(w.IntN(5))}
	switch c.Target {
	case pb.Compare_VERSION:
		c.TargetUnion = &pb.Compare_Version{Version: w.Int64N(3)}
	case pb.Compare_CREATE:
		c.TargetUnion = &pb.Compare_CreateRevision{}
	case pb.Compare_MOD:
		c.TargetUnion = &pb.Compare_ModRevision{ModRevision: w.revision}
	case pb.Compare_VALUE:
		c.TargetUnion = &pb.Compare_Value{Value: oneOf(w, nil, w.key())}
	}
	return c
}

func (w *randomWrites) operations(depth int) (ops []*pb.RequestOp) {
	for range w.IntN(3) {
		put, del := w.put(), w.delete()
		put.Key[0], del.Key[0] = max(put.Key[0], w.pivot), min(del.Key[0], w.pivot-1)
		if del.RangeEnd != nil {
			del.RangeEnd[0] = w.pivot
		}
		op := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}}
		switch choice := w.IntN(6); {
		case choice == 0:
			op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: del}
		case choice == 1:
			op.Request = &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: w.key(), RangeEnd: w.rangeEnd(),
				Revision: oneOf(w, 0, 0, 0, 0, 1, w.revision, w.revision+1000)}}
		case choice <= 3 && depth < 2:
			op.Request = &pb.RequestOp_RequestTxn{RequestTxn: w.txn(depth + 1)}
		}
		ops = append(ops, op)
	}
	return ops
}

func (w *randomWrites) txn(depth int) *pb.TxnRequest {
	txn := &pb.TxnRequest{Success: w.operations(depth), Failure: w.operations(depth)}
	for range w.IntN(2) {
		txn.Compare = append(txn.Compare, w.compare())
	}
	return txn
}

func (w *randomWrites) authWrite() (string, proto.Message) {
	permission := &authpb.Permission{PermType: authpb.Permission_Type(w.IntN(3)), Key: oneOf(w, w.key(), w.key(), nil), RangeEnd: w.rangeEnd()}
	switch w.IntN(12) {
	case 0:
		return "UserAdd", &pb.AuthUserAddRequest{Name: w.name(), Password: "p", Options: oneOf(w, nil, &authpb.UserAddOptions{NoPassword: w.sometimes()})}
	case 1:
		return "UserChangePassword", &pb.AuthUserChangePasswordRequest{Name: w.name(), Password: "q"}
	case 2:
		return "UserDelete", &pb.AuthUserDeleteRequest{Name: w.name()}
	case 3:
		return "UserGrantRole", &pb.AuthUserGrantRoleRequest{User: w.name(), Role: w.name()}
	case 4:
		return "UserRevokeRole", &pb.AuthUserRevokeRoleRequest{Name: w.name(), Role: w.name()}
	case 5, 6:
		return "RoleAdd", &pb.AuthRoleAddRequest{Name: w.name()}
	case 7:
		return "RoleDelete", &pb.AuthRoleDeleteRequest{Role: w.name()}
	case 8:
		return "RoleRevokePermission", &pb.AuthRoleRevokePermissionRequest{Role: w.name(), Key: w.key(), RangeEnd: w.rangeEnd()}
	default:
		return "RoleGrantPermission", &pb.AuthRoleGrantPermissionRequest{Name: w.name(), Perm: oneOf(w, permission, permission, permission, nil)}
	}
}

// next returns a method, as in "KV/Put", and its request.
func (w *randomWrites) next() (string, proto.Message) {
	switch choice := w.IntN(40); {
	case choice < 10:
		return "KV/Put", w.put()
	case choice < 14:
		return "KV/DeleteRange", w.delete()
	case choice < 28:
		w.pivot = oneOf[byte](w, 'b', 'c', 'f')
		return "KV/Txn", w.txn(0)
	case choice < 29:
		return "KV/Compact", &pb.CompactionRequest{Revision: w.revision, Physical: w.sometimes()}
	case choice < 31:
		return "Lease/LeaseGrant", &pb.LeaseGrantRequest{ID: oneOf(w, 0, w.lease(), w.lease(), w.lease()), TTL: 3600}
	case choice < 32:
		return "Lease/LeaseRevoke", &pb.LeaseRevokeRequest{ID: w.lease()}
	case choice < 34:
		return "Maintenance/Alarm", &pb.AlarmRequest{MemberID: 7, Alarm: oneOf(w, pb.AlarmType_NOSPACE, pb.AlarmType_NOSPACE, pb.AlarmType_NOSPACE, 0, 9),
			Action: oneOf(w, pb.AlarmRequest_GET, pb.AlarmRequest_ACTIVATE, pb.AlarmRequest_DEACTIVATE, pb.AlarmRequest_DEACTIVATE, pb.AlarmRequest_DEACTIVATE)}
	default:
		method, request := w.authWrite()
		return fmt.Sprint("Auth/", method), request
	}
}
