/* Encodes and decodes the keys and values of the key bucket. */
#include "record.h"

#include "chorad/base/be.h"
#include "chorad/base/check.h"
#include "chorad/base/pb.h"

enum field {
    FIELD_KEY = 1,
    FIELD_CREATE = 2,
    FIELD_MOD = 3,
    FIELD_VERSION = 4,
    FIELD_VALUE = 5,
    FIELD_LEASE = 6,
};

struct bytes rev_encode(struct rev_key key, uint8_t *out)
{
    be_put_u64(out, (uint64_t)key.rev.main);
    out[8] = '_';
    be_put_u64(out + 9, (uint64_t)key.rev.sub);
    out[17] = 't';
    return bytes_of(out, key.tombstone ? REV_KEY_MAX : REV_KEY_LEN);
}

int rev_decode(struct bytes key, struct rev_key *out)
{
    if (key.len != REV_KEY_LEN && key.len != REV_KEY_MAX)
        return ERR_MALFORMED;
    out->rev.main = (int64_t)be_get_u64(key.data);
    out->rev.sub = (int64_t)be_get_u64(key.data + 9);
    out->tombstone = key.len == REV_KEY_MAX;
    if (key.data[8] != '_' || out->rev.main < 0 || out->rev.sub < 0 ||
        (out->tombstone && key.data[17] != 't'))
        return ERR_MALFORMED;
    return 0;
}

int rev_compare(const void *a, const void *b)
{
    const struct mvcc_rev *l = a;
    const struct mvcc_rev *r = b;

    if (l->main != r->main)
        return l->main < r->main ? -1 : 1;
    return (l->sub > r->sub) - (l->sub < r->sub);
}

int mvcc_decode_rev(struct bytes key, struct mvcc_rev *rev, bool *tombstone)
{
    struct rev_key at;
    int err = rev_decode(key, &at);

    if (err < 0)
        return err;
    *rev = at.rev;
    *tombstone = at.tombstone;
    return 0;
}

static void add_record_piece(struct record *record, struct bytes piece)
{
    if (piece.len == 0)
        return;
    record->pieces[record->n++] = piece;
    record->len += piece.len;
}

void record_encode(struct record *record, const struct mvcc_fields *fields)
{
    uint8_t *at = record->scratch;
    uint8_t *from = at;

    /* Key and value are not copied here. store_putv copies the pieces directly
     * into the store's queue. */
    record->n = 0;
    record->len = 0;
    if (fields->key.len > 0)
        at = pb_put_len(at, FIELD_KEY, fields->key.len);
    add_record_piece(record, bytes_of(from, (size_t)(at - from)));
    add_record_piece(record, fields->key);

    from = at;
    at = pb_put_u64(at, FIELD_CREATE, (uint64_t)fields->create_rev);
    at = pb_put_u64(at, FIELD_MOD, (uint64_t)fields->mod_rev);
    at = pb_put_u64(at, FIELD_VERSION, (uint64_t)fields->version);
    if (fields->value.len > 0)
        at = pb_put_len(at, FIELD_VALUE, fields->value.len);
    if (fields->value.len > 0) {
        add_record_piece(record, bytes_of(from, (size_t)(at - from)));
        add_record_piece(record, fields->value);
        from = at;
    }
    at = pb_put_u64(at, FIELD_LEASE, (uint64_t)fields->lease);
    add_record_piece(record, bytes_of(from, (size_t)(at - from)));
    CHECK(at <= record->scratch + sizeof(record->scratch));
}

size_t record_tombstone_bytes(size_t key_len)
{
    return key_len > 0 ? pb_len_size(FIELD_KEY, key_len) + key_len : 0;
}

struct bytes record_key(struct bytes record)
{
    struct pb_reader r = {record.data, record.data + record.len};
    struct pb_field field;

    /* `etcdutl snapshot restore --bump-revision` leaves a record without a
     * key. */
    if (pb_next(&r, &field) != 1 || field.number != FIELD_KEY ||
        field.wire != PB_LEN)
        return bytes_of("", 0);
    return field.bytes;
}

/* Stores an integer field in `out`. ERR_MALFORMED if it is not a varint. */
static int place_number(const struct pb_field *field, struct mvcc_fields *out)
{
    int64_t *const places[] = {[FIELD_CREATE] = &out->create_rev,
                               [FIELD_MOD] = &out->mod_rev,
                               [FIELD_VERSION] = &out->version,
                               [FIELD_LEASE] = &out->lease};

    if (field->wire != PB_VARINT)
        return ERR_MALFORMED;
    *places[field->number] = (int64_t)field->value;
    return 0;
}

static int place_bytes(const struct pb_field *field, struct mvcc_fields *out)
{
    if (field->wire != PB_LEN)
        return ERR_MALFORMED;
    if (field->number == FIELD_KEY)
        out->key = field->bytes;
    else
        out->value = field->bytes;
    return 0;
}

int mvcc_decode(struct bytes record, struct mvcc_fields *fields)
{
    struct pb_reader r = {record.data, record.data + record.len};
    struct pb_field field;
    int err;

    *fields =
        (struct mvcc_fields){.key = bytes_of("", 0), .value = bytes_of("", 0)};
    while ((err = pb_next(&r, &field)) == 1) {
        switch (field.number) {
        case FIELD_KEY:
        case FIELD_VALUE:
            err = place_bytes(&field, fields);
            break;
        case FIELD_CREATE:
        case FIELD_MOD:
        case FIELD_VERSION:
        case FIELD_LEASE:
            err = place_number(&field, fields);
            break;
        default: /* ignore fields of later versions */
            err = 0;
            break;
        }
        if (err < 0)
            return err;
    }
    return err;
}
