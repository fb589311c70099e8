/* A request of any kind that a service accepts has a plain encoding, which means the same.
 * The first byte selects the kind. */
#include "chorad/base/check.h"
#include "chorad/codec.h"
#include "chorad/request.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Encodes what the decoder has read, so that two encodings can be compared. */
static struct bytes meaning_of(const struct request_type *type,
                               struct bytes encoded, struct arena *arena)
{
    void *decoded = request_unpack(type, encoded, arena);

    CHECK(decoded != NULL);
    return type->message != NULL
               ? codec_pack_plain(decoded, arena)
               : request_write_auth(type->kind, decoded, arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct request_type *type;
    struct arena arena = {0};
    struct bytes sent;

    if (size == 0)
        return 0;
    type = &request_types[data[0] % REQUEST_TYPES];
    sent = bytes_of(data + 1, size - 1);
    /* Only members send the later kinds. */
    if (type->kind < REQUEST_CLUSTER_VERSION &&
        request_unpack(type, sent, &arena) != NULL) {
        struct bytes plain = request_plain(type->kind, sent, &arena);

        CHECK(type->message == NULL || codec_is_plain(type->message, plain));
        CHECK(bytes_cmp(meaning_of(type, plain, &arena),
                        meaning_of(type, sent, &arena)) == 0);
    }
    arena_close(&arena);
    return 0;
}
