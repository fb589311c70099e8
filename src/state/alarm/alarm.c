/* Keeps the alarms in a short list that mirrors the store, with a bit mask of
 * the active types for hot paths. */
#include "chorad/alarm.h"

#include "chorad/base/pb.h"
#include <stdatomic.h>
#include <stdlib.h>

/* etcdserverpb.AlarmMember (proto/rpc_maintenance.proto). */
enum { MEMBER_ID = 1, ALARM_FIELD = 2 };

struct alarms {
    struct store *store;
    struct alarm *list;
    size_t len;
    size_t cap;
    atomic_uint mask;
};

static void add_alarm(struct alarms *alarms, struct alarm alarm)
{
    alarms->list = mem_grow(alarms->list, &alarms->cap, alarms->len + 1,
                            sizeof(struct alarm));
    alarms->list[alarms->len++] = alarm;
}

/* alarms_active may run on any thread, so it reads only this mask. */
static void update_mask(struct alarms *alarms)
{
    unsigned mask = 0;

    /* A type that does not fit into the mask, as a newer cluster might use, is
     * only in the list. */
    for (size_t i = 0; i < alarms->len; i++)
        if (alarms->list[i].type > 0 && alarms->list[i].type < 32)
            mask |= 1u << alarms->list[i].type;
    atomic_store(&alarms->mask, mask);
}

/* Encodes the alarm as its record's key. As in etcd, the record's value is
 * empty. The two fields take at most 22 bytes. */
static struct bytes encode_alarm(struct alarm alarm, uint8_t out[22])
{
    uint8_t *end = pb_put_u64(out, MEMBER_ID, alarm.member_id);

    end = pb_put_u64(end, ALARM_FIELD, (uint64_t)(int64_t)alarm.type);
    return bytes_of(out, (size_t)(end - out));
}

static int load_alarm(void *arg, struct bytes key, struct bytes value)
{
    struct pb_reader r = {key.data, key.data + key.len};
    struct alarm alarm = {0};
    uint8_t canonical[22];
    struct pb_field field;
    int err;

    (void)value;
    while ((err = pb_next(&r, &field)) > 0) {
        if (field.wire == PB_VARINT && field.number == MEMBER_ID)
            alarm.member_id = field.value;
        else if (field.wire == PB_VARINT && field.number == ALARM_FIELD)
            alarm.type = (int32_t)field.value;
    }
    /* A record whose key is not the canonical encoding could never be
     * deleted. */
    if (err < 0 || bytes_cmp(encode_alarm(alarm, canonical), key) != 0)
        return ERR_CORRUPT;
    add_alarm(arg, alarm);
    return 0;
}

int alarms_open(struct store *store, struct alarms **out, struct errmsg *msg)
{
    struct alarms *alarms = mem_zalloc(sizeof(*alarms));
    int err;

    alarms->store = store;
    err = store_load(store, STORE_ALARM, load_alarm, alarms);
    if (err < 0) {
        alarms_close(alarms);
        return err_set(msg, err, "reading the alarm bucket: %s", err_text(err));
    }
    update_mask(alarms);
    *out = alarms;
    return 0;
}

void alarms_close(struct alarms *alarms)
{
    if (alarms == NULL)
        return;
    free(alarms->list);
    free(alarms);
}

/* Runs on the loop thread when a snapshot is installed. Other threads see the
 * new alarms through the mask. */
void alarms_swap(struct alarms *alarms, struct alarms *with)
{
    struct alarm *list = alarms->list;
    size_t len = alarms->len;
    size_t cap = alarms->cap;

    alarms->list = with->list;
    alarms->len = with->len;
    alarms->cap = with->cap;
    with->list = list;
    with->len = len;
    with->cap = cap;
    update_mask(alarms);
    update_mask(with);
}

/* Returns the alarm's position, or the list's length if it is absent. The list
 * is short, so the search is linear. */
static size_t find_alarm(const struct alarms *alarms, struct alarm alarm)
{
    size_t i = 0;

    while (i < alarms->len && (alarms->list[i].member_id != alarm.member_id ||
                               alarms->list[i].type != alarm.type))
        i++;
    return i;
}

bool alarms_activate(struct alarms *alarms, struct alarm alarm)
{
    uint8_t key[22];

    if (find_alarm(alarms, alarm) < alarms->len)
        return false;
    add_alarm(alarms, alarm);
    /* The alarm is stored together with the entry that raised it, so it
     * survives a restart. */
    store_put(alarms->store, STORE_ALARM, encode_alarm(alarm, key),
              bytes_of("", 0));
    update_mask(alarms);
    return true;
}

bool alarms_deactivate(struct alarms *alarms, struct alarm alarm)
{
    size_t at = find_alarm(alarms, alarm);
    uint8_t key[22];

    if (at == alarms->len)
        return false;
    /* The order of the list does not matter. */
    alarms->list[at] = alarms->list[--alarms->len];
    store_delete(alarms->store, STORE_ALARM, encode_alarm(alarm, key));
    update_mask(alarms);
    return true;
}

size_t alarms_list(const struct alarms *alarms, int32_t type, struct alarm *out,
                   size_t max)
{
    size_t n = 0;

    for (size_t i = 0; i < alarms->len; i++) {
        if (type != ALARM_NONE && alarms->list[i].type != type)
            continue;
        if (n < max)
            out[n] = alarms->list[i];
        n++;
    }
    return n;
}

bool alarms_active(const struct alarms *alarms, enum alarm_type type)
{
    return (atomic_load(&alarms->mask) & 1u << type) != 0;
}
