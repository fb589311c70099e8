/* Decodes and encodes the Auth service's requests by hand. protobuf-c ends a string
 * at its first zero byte, and "root\0x" must not be taken for root. */
#include "chorad/request.h"

#include "chorad/base/check.h"
#include "chorad/base/pb.h"
#include "chorad/base/utf8.h"

enum slot {
    NONE,
    /* Strings. */
    NAME,
    PASSWORD,
    HASHED,
    ROLE,
    TOKEN,
    /* Bytes. */
    KEY,
    END,
    /* Messages. */
    OPTIONS,
    PERMISSION,
};

#define FIELDS 4

/* authpb.UserAddOptions and authpb.Permission (proto/auth.proto). */
enum { OPTIONS_NO_PASSWORD = 1 };
enum { PERMISSION_TYPE = 1, PERMISSION_KEY = 2, PERMISSION_END = 3 };

struct shape {
    uint32_t kind;
    enum slot fields[FIELDS]; /* indexed by protobuf field number - 1 */
};

static const struct shape shapes[] = {
    {REQUEST_AUTH_ENABLE, {NONE}},
    {REQUEST_AUTH_DISABLE, {NONE}},
    {REQUEST_AUTH_STATUS, {NONE}},
    {REQUEST_AUTHENTICATE, {NAME, PASSWORD, TOKEN}},
    {REQUEST_ASKED_TO_AUTHENTICATE, {NAME, PASSWORD}},
    {REQUEST_USER_ADD, {NAME, PASSWORD, OPTIONS, HASHED}},
    {REQUEST_USER_DELETE, {NAME}},
    {REQUEST_USER_GET, {NAME}},
    {REQUEST_USER_CHANGE_PASSWORD, {NAME, PASSWORD, HASHED}},
    {REQUEST_USER_GRANT_ROLE, {NAME, ROLE}},
    {REQUEST_USER_REVOKE_ROLE, {NAME, ROLE}},
    {REQUEST_USER_LIST, {NONE}},
    {REQUEST_ROLE_LIST, {NONE}},
    {REQUEST_ROLE_ADD, {NAME}},
    {REQUEST_ROLE_DELETE, {NAME}},
    {REQUEST_ROLE_GET, {NAME}},
    {REQUEST_ROLE_GRANT_PERMISSION, {NAME, PERMISSION}},
    {REQUEST_ROLE_REVOKE_PERMISSION, {NAME, KEY, END}},
};

static const struct shape *shape_of(uint32_t kind)
{
    for (size_t i = 0; i < sizeof(shapes) / sizeof(shapes[0]); i++)
        if (shapes[i].kind == kind)
            return &shapes[i];
    return NULL;
}

/* ---- decoding ---- */

/* As in proto3, a repeated occurrence of the message is merged, and its fields
 * override the earlier ones. */
static int read_user_options(struct bytes data, struct request_auth *out)
{
    struct pb_reader r = {data.data, data.data + data.len};
    struct pb_field field;
    int err;

    while ((err = pb_next(&r, &field)) > 0)
        if (field.number == OPTIONS_NO_PASSWORD && field.wire == PB_VARINT)
            out->no_password = field.value != 0;
    return err;
}

/* As in proto3, an unknown permission type is preserved. */
static int read_asked_permission(struct bytes data, struct request_auth *out)
{
    struct pb_reader r = {data.data, data.data + data.len};
    struct pb_field field;
    int err;

    out->has_permission = true;
    while ((err = pb_next(&r, &field)) > 0) {
        if (field.number == PERMISSION_TYPE && field.wire == PB_VARINT)
            out->permission.type = (int32_t)field.value;
        else if (field.number == PERMISSION_KEY && field.wire == PB_LEN)
            out->permission.key = field.bytes;
        else if (field.number == PERMISSION_END && field.wire == PB_LEN)
            out->permission.end = field.bytes;
    }
    return err;
}

static struct bytes *slot_in(enum slot slot, struct request_auth *out)
{
    switch (slot) {
    case NAME:
        return &out->name;
    case PASSWORD:
        return &out->password;
    case HASHED:
        return &out->hashed;
    case ROLE:
        return &out->role;
    case TOKEN:
        return &out->token;
    case KEY:
        return &out->permission.key;
    case END:
        return &out->permission.end;
    default:
        return NULL;
    }
}

static int read_auth_field(const struct shape *shape,
                           const struct pb_field *field,
                           struct request_auth *out)
{
    enum slot slot;

    if (field->wire != PB_LEN || field->number < 1 || field->number > FIELDS)
        return 0;
    slot = shape->fields[field->number - 1];
    if (slot == NONE)
        return 0;
    if (slot == OPTIONS)
        return read_user_options(field->bytes, out);
    if (slot == PERMISSION)
        return read_asked_permission(field->bytes, out);
    /* The decoder of etcd 3.7 rejects strings that are not UTF-8, so they must
     * not reach the Raft log. */
    if (slot != KEY && slot != END && !utf8_is_valid(field->bytes))
        return ERR_INVALID;
    *slot_in(slot, out) = field->bytes;
    return 0;
}

/* Reads the fields that chorad adds to a login's entry. */
static void read_login_field(const struct pb_field *field,
                             struct request_auth *out)
{
    if (field->number == REQUEST_FIELD_LOGIN_TIME && field->wire == PB_VARINT)
        out->login_wall_ns = field->value;
    if (field->number == REQUEST_FIELD_HASHED_NAME && field->wire == PB_LEN)
        out->name = field->bytes;
    if (field->number == REQUEST_FIELD_PREFIX_DIGEST && field->wire == PB_LEN)
        out->prefix_digest = field->bytes;
}

int request_read_auth(uint32_t kind, struct bytes data,
                      struct request_auth *out)
{
    const struct shape *shape = shape_of(kind);
    struct pb_reader r = {data.data, data.data + data.len};
    struct pb_field field;
    int err;

    *out = (struct request_auth){0};
    if (shape == NULL)
        return ERR_MALFORMED;
    while ((err = pb_next(&r, &field)) > 0) {
        if (kind == REQUEST_AUTHENTICATE)
            read_login_field(&field, out);
        err = read_auth_field(shape, &field, out);
        if (err < 0)
            break;
    }
    return err;
}

/* ---- encoding ---- */

/* An upper bound on the bytes of a request's keys, lengths and numbers. */
#define FRAMING_MAX 64

static uint8_t *write_user_options(uint8_t *at, uint32_t number)
{
    at = pb_put_len(at, number, pb_u64_size(OPTIONS_NO_PASSWORD, 1));
    return pb_put_u64(at, OPTIONS_NO_PASSWORD, 1);
}

static uint8_t *write_permission(uint8_t *at, uint32_t number,
                                 const struct auth_permission *permission)
{
    uint64_t type = (uint64_t)(int64_t)permission->type;

    at = pb_put_len(at, number,
                    pb_u64_size(PERMISSION_TYPE, type) +
                        pb_bytes_size(PERMISSION_KEY, permission->key) +
                        pb_bytes_size(PERMISSION_END, permission->end));
    at = pb_put_u64(at, PERMISSION_TYPE, type);
    at = pb_put_bytes(at, PERMISSION_KEY, permission->key);
    return pb_put_bytes(at, PERMISSION_END, permission->end);
}

struct bytes request_write_auth(enum request_kind kind,
                                const struct request_auth *req,
                                struct arena *arena)
{
    const struct shape *shape = shape_of(kind);
    struct request_auth fields = *req;
    uint8_t *out = arena_alloc(
        arena, FRAMING_MAX + req->name.len + req->password.len +
                   req->hashed.len + req->role.len + req->token.len +
                   req->permission.key.len + req->permission.end.len);
    uint8_t *at = out;

    CHECK(shape != NULL);
    for (uint32_t number = 1; number <= FIELDS; number++) {
        enum slot slot = shape->fields[number - 1];
        const struct bytes *text = slot_in(slot, &fields);

        if (text != NULL)
            at = pb_put_bytes(at, number, *text);
        else if (slot == OPTIONS && req->no_password)
            at = write_user_options(at, number);
        else if (slot == PERMISSION && req->has_permission)
            at = write_permission(at, number, &req->permission);
    }
    return bytes_of(out, (size_t)(at - out));
}
