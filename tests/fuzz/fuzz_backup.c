/* Fuzzes the backup format. The input is read as an envelope with a correct checksum, as
 * entries, as a name, as a time, and as a list of objects for the catalogue. */
#include "chorad/backup.h"

#include "chorad/base/be.h"
#include "chorad/base/check.h"

#include <openssl/sha.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void fuzz_envelope(const uint8_t *data, size_t size)
{
    struct backup_object named = {.kind = BACKUP_SEGMENT};
    struct backup_envelope envelope;
    struct buf sealed = {0};

    if (size < 72)
        return;
    named.history = be_get_u64(data + 32);
    named.first = be_get_u64(data + 40);
    named.last = be_get_u64(data + 48);
    named.revision = be_get_u64(data + 56);
    named.time_ms = be_get_u64(data + 64);
    buf_append(&sealed, data, size);
    SHA256(data, size, buf_reserve(&sealed, BACKUP_SHA256_SIZE));
    sealed.len += BACKUP_SHA256_SIZE;
    if (backup_decode(bytes_of(sealed.data, sealed.len), &named, &envelope,
                      NULL) == 0) {
        size_t marks = backup_mark_count(&envelope);

        CHECK(backup_mark_at(&envelope, marks - 1).index >= named.last);
        envelope.plain_size = envelope.body.len;
        SHA256(envelope.body.data, envelope.body.len, envelope.sha256);
        (void)backup_check_entries(&envelope, envelope.body, NULL);
    }
    named.kind = BACKUP_MANIFEST;
    if (backup_decode(bytes_of(sealed.data, sealed.len), &named, &envelope,
                      NULL) == 0)
        CHECK(strlen(envelope.settings.recipients) <
              sizeof(envelope.settings.recipients));
    buf_close(&sealed);
}

static void fuzz_text(const uint8_t *data, size_t size)
{
    char *text = mem_zalloc(size + 1);
    struct backup_object object;
    uint64_t ms;

    memcpy(text, data, size);
    if (backup_name_parse(text, &object) == 0)
        CHECK(strcmp(backup_name_of(&object).text, text) == 0);
    (void)backup_time_parse(text, UINT64_C(1) << 41, &ms, NULL);
    free(text);
}

/* Retention must leave the latest state as restorable as it was. */
static void check_retention(const struct backup_history *h, uint64_t cutoff_ms)
{
    const struct backup_chain *newest = &h->chains[h->chain_count - 1];
    struct backup_object *expired;
    size_t count = backup_expired(h, cutoff_ms, &expired);

    for (size_t i = 0; i < count; i++)
        CHECK(expired[i].kind == BACKUP_VERIFIED ||
              expired[i].kind == BACKUP_NEEDS_BASE ||
              expired[i].last <
                  newest->base.first + backup_is_log(expired[i].kind));
    free(expired);
}

static void fuzz_catalog(const uint8_t *data, size_t size)
{
    struct backup_catalog catalog = {0};
    const struct backup_history *h;
    const struct backup_chain *chain;

    for (size_t i = 0; i + 4 <= size; i += 4) {
        struct backup_object object = {
            .kind = (enum backup_kind)(data[i] % BACKUP_NEEDS_BASE + 1),
            .history = 1,
            .first = data[i + 1],
            .last = (uint64_t)data[i + 1] + data[i + 2],
            .revision = data[i + 3],
            .time_ms = data[i + 3]};

        CHECK(backup_catalog_add(&catalog, backup_name_of(&object).text, 1,
                                 NULL) == 0);
    }
    backup_catalog_finish(&catalog);
    h = backup_catalog_find(&catalog, 0);
    if (backup_newest_chain(h) != NULL) {
        check_retention(h, data[0]);
        if (backup_plan(h, (struct backup_target){data[0] % 4, data[size - 1]},
                        &chain, NULL) == 0)
            CHECK(chain->end.index >= chain->base.first);
    }
    backup_catalog_close(&catalog);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes entries = bytes_of(data, size);
    struct raft_entry entry;

    while (backup_take_entry(&entries, &entry))
        CHECK(entry.data + entry.len <= data + size);
    fuzz_envelope(data, size);
    fuzz_text(data, size);
    fuzz_catalog(data, size);
    return 0;
}
