/* Opens a member's audit log, and turns its applied requests into records. */
#include "node/audit.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/crc32c.h"
#include "chorad/codec.h"

/* The WAL needs its next segment, and one for the entries until a snapshot releases one. */
#define WAL_RESERVE_BYTES (2 * WAL_SEGMENT_BYTES)

void auditor_init(struct auditor *auditor, struct members *members)
{
    auditor->members = members;
    list_init(&auditor->searches);
}

/* A removed member takes its records with it. The others note that, for later searches. */
static void record_member_removal(struct auditor *auditor)
{
    size_t removed = cluster_removed_count(auditor->members->domain->cluster);
    Chorad__AuditRecord record = CHORAD__AUDIT_RECORD__INIT;

    record.kind = AUDIT_ADMIN;
    record.event = audit_text(AUDIT_REMOVAL_EVENT);
    if (removed > auditor->removed_members)
        auditor_record(auditor, &record);
    auditor->removed_members = removed;
}

/* The store needs space for a defragmentation and for a snapshot. Only the frequent records
 * yield that much, because the rare ones are small and explain the most. */
static void update_auditor(struct auditor *auditor)
{
    const struct members *members = auditor->members;
    uint64_t timeline;

    if (auditor->log == NULL)
        return;
    timeline = standing_identity(members->standing)->history;
    atomic_store(&auditor->timeline, timeline);
    record_member_removal(auditor);
    audit_set_position(auditor->log, timeline,
                       mvcc_revision(members->domain->mvcc));
    audit_set_reserve(auditor->log,
                      WAL_RESERVE_BYTES +
                          2 * store_size(members->domain->store).total,
                      WAL_RESERVE_BYTES);
}

int auditor_open(struct auditor *auditor, struct errmsg *msg)
{
    const struct node_config *node = auditor->members->config;
    const struct identity *identity =
        standing_identity(auditor->members->standing);
    uint64_t self = auditor->members->domain->member_id;
    /* Peers take the ID itself as a sign of membership, so the log has only its checksum. */
    uint64_t directory = identity_directory(identity, self);
    size_t removed = cluster_removed_count(auditor->members->domain->cluster);
    const struct audit_config config = {
        .dir = node->audit_dir,
        .max_bytes = node->flags.audit_bytes,
        .member_id = self,
        .directory = crc32c(0, &directory, sizeof(directory)),
        .timeline = identity->history,
        .revision = mvcc_revision(auditor->members->domain->mvcc),
        .data_dir = node->data_dir,
        .wal_dir = node->wal_dir != NULL ? node->wal_dir : node->data_dir,
        .has_removed_members = removed > 0};
    int err = config.dir != NULL ? audit_open(&config, &auditor->log, msg) : 0;

    auditor->series.seed = random_u64();
    auditor->removed_members = removed;
    update_auditor(auditor);
    return err;
}

void auditor_close(struct auditor *auditor)
{
    CHECK(list_is_empty(&auditor->searches));
    update_auditor(auditor);
    audit_close(auditor->log);
    auditor->log = NULL;
    audit_series_close(&auditor->series);
    arena_close(&auditor->scratch);
}

void auditor_check(struct auditor *auditor, uint64_t now_ns)
{
    update_auditor(auditor);
    auditor_check_searches(auditor, now_ns);
}

void auditor_record(struct auditor *auditor, Chorad__AuditRecord *record)
{
    if (record->revision == 0)
        record->after_revision = mvcc_revision(auditor->members->domain->mvcc);
    record->timeline = atomic_load(&auditor->timeline);
    audit_write(auditor->log, record);
}

/* The request's entry is the latest one that was applied, so mvcc still has its changes. */
static void add_changed_keys(struct audit_keys *keys, const struct mvcc *mvcc,
                             const struct node_request *request)
{
    size_t n;
    const struct mvcc_change *changes = mvcc_txn_changes(mvcc, &n);
    struct mvcc_span span;
    uint8_t *end;

    CHECK(request->revision == mvcc_revision(mvcc));
    for (size_t i = 0; changes != NULL && i < n; i++)
        audit_keys_add_change(keys, &changes[i]);
    if (changes != NULL)
        return;
    span = mvcc_txn_span(mvcc);
    end = arena_zalloc(keys->arena, span.last.len + 1);
    memcpy(end, span.last.data, span.last.len);
    audit_keys_add(
        keys, request->kind == REQUEST_TXN ? AUDIT_OP_CHANGE : AUDIT_OP_DELETE,
        span.first, bytes_of(end, span.last.len + 1), n);
}

static void fill_write_record(struct auditor *auditor,
                              const struct node_request *request,
                              Chorad__AuditRecord *record)
{
    struct audit_keys keys = {.arena = &auditor->scratch};
    bool is_of_lease = request->kind == REQUEST_LEASE_GRANT ||
                       request->kind == REQUEST_LEASE_REVOKE;

    arena_reset(&auditor->scratch);
    record->revision = request->revision;
    if (request->revision != 0)
        add_changed_keys(&keys, auditor->members->domain->mvcc, request);
    audit_keys_finish(&keys, record);
    record->result =
        audit_text(request->revision != 0 || is_of_lease ? "ok" : "unchanged");
    if (request->err < 0)
        record->error = audit_text(err_text(request->err));
    /* The keys say everything about a put, which is by far the most frequent record. */
    if (record->kind != AUDIT_PUTS || request->revision == 0)
        record->request =
            codec_describe(request_type_of(request->kind)->message,
                           request->payload, &auditor->scratch);
}

static bool is_rare_write(struct auditor *auditor,
                          const struct node_request *request,
                          const Chorad__AuditRecord *record)
{
    struct audit_revision revision = {.user = record->user,
                                      .address = record->address,
                                      .method = record->method,
                                      .has_range = audit_names_range(record),
                                      .now_ns = request->applied_ns};

    if (request->revision == 0)
        return false;
    revision.changes =
        mvcc_txn_changes(auditor->members->domain->mvcc, &revision.n);
    return audit_series_add(&auditor->series, &revision);
}

void auditor_record_write(struct auditor *auditor,
                          const struct node_caller *caller,
                          const struct node_request *request)
{
    Chorad__AuditRecord record = CHORAD__AUDIT_RECORD__INIT;

    record.user = audit_text(caller->user);
    record.address = audit_text(caller->address);
    record.method = audit_text(caller->method);
    fill_write_record(auditor, request, &record);
    record.is_rare = is_rare_write(auditor, request, &record);
    auditor_record(auditor, &record);
}

void auditor_record_expiry(struct auditor *auditor,
                           const struct node_request *request)
{
    Chorad__AuditRecord record = CHORAD__AUDIT_RECORD__INIT;
    /* The next leader may still commit the entry. */
    bool is_unknown = request->proposed_ns != 0 && request->applied_ns == 0;

    if (auditor->log == NULL || (request->err < 0 && !is_unknown))
        return;
    record.method = audit_text(AUDIT_EXPIRY_METHOD);
    fill_write_record(auditor, request, &record);
    /* A lease without keys counts among the puts. A client that takes a new lease for each
     * heartbeat leaves many of them. */
    if (is_unknown) {
        record.kind = AUDIT_DELETES;
        record.result = audit_text("unknown");
    }
    auditor_record(auditor, &record);
}
