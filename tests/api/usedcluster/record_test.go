package usedcluster

// The test's own record of what the cluster has acknowledged.

import (
	"encoding/binary"
	"hash/crc32"
	"maps"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// change is one put or deletion. A deletion has only a key.
type change struct {
	revision, sub int64
	kv            *mvccpb.KeyValue
}

type user struct{ password, role string }

// record shares no mutable data with its clones.
type record struct {
	revision  int64
	compacted int64 // -1 before the first compaction
	history   []change
	keys      map[string]*mvccpb.KeyValue
	leases    map[int64]int64   // the TTL of each ID
	users     map[string]user   // by name
	roles     map[string]string // the prefix that each role may read, or ""
	alarmedID uint64            // the member that NOSPACE names, or 0
	auth      bool
	// authRevision is 0 from a change of users or roles until the next check, because a repeated
	// request may raise it twice.
	authRevision uint64
}

func newRecord() record {
	return record{revision: 1, compacted: -1, keys: map[string]*mvccpb.KeyValue{},
		leases: map[int64]int64{}, users: map[string]user{}, roles: map[string]string{}}
}

func (r record) clone() record {
	r.history, r.keys, r.leases = slices.Clone(r.history), maps.Clone(r.keys), maps.Clone(r.leases)
	r.users, r.roles = maps.Clone(r.users), maps.Clone(r.roles)
	return r
}

// edit puts a key, or deletes an existing one if the value is empty.
type edit struct {
	key, value string
	lease      int64
}

// apply records the edits as one revision.
func (r *record) apply(edits []edit) {
	if len(edits) > 0 {
		r.revision++
	}
	for sub, e := range edits {
		kv := &mvccpb.KeyValue{Key: []byte(e.key)}
		if e.value == "" {
			delete(r.keys, e.key)
		} else {
			kv.Value, kv.Lease = []byte(e.value), e.lease
			kv.CreateRevision, kv.ModRevision, kv.Version = r.revision, r.revision, 1
			if old := r.keys[e.key]; old != nil {
				kv.CreateRevision, kv.Version = old.CreateRevision, old.Version+1
			}
			r.keys[e.key] = kv
		}
		r.history = append(r.history, change{r.revision, int64(sub), kv})
	}
}

func (r *record) keysOfLease(id int64) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.keys)), func(key string) bool { return r.keys[key].Lease != id })
}

// hashKV computes HashKV at the current revision, as docs/reference/formats.md defines it. The
// checks of the etcd members confirm the result.
func (r *record) hashKV() uint32 {
	hash := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	hash.Write([]byte("key"))
	for _, c := range r.history {
		if c.revision <= r.compacted && r.keys[string(c.kv.Key)] != c.kv {
			continue
		}
		key := append(binary.BigEndian.AppendUint64(nil, uint64(c.revision)), '_')
		key = binary.BigEndian.AppendUint64(key, uint64(c.sub))
		if c.kv.Version == 0 {
			key = append(key, 't')
		}
		value, err := proto.Marshal(c.kv)
		if err != nil {
			panic(err)
		}
		hash.Write(append(key, value...))
	}
	return hash.Sum32()
}
