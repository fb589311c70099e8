/* Implements "chorad snapshot restore", which restores a member from a snapshot file. */
#include "cmd/snapshot.h"

#include "salvage.h"

#include "chorad/data_dir.h"

struct snapshot_restore {
    const struct restore_request *request;
    struct bbolt_file image;
};

static int check_image(void *arg, struct errmsg *msg)
{
    struct snapshot_restore *r = arg;
    const struct restore_request *request = r->request;
    bool is_empty = false;
    int err = bbolt_file_open(&r->image, request->from, msg);

    /* The snapshot of a cluster without keys is not empty, because it has the
     * members. An error is ignored here, because the later steps report
     * damage. */
    if (err == 0)
        (void)snapshot_is_empty(&r->image.file, &is_empty, NULL);
    if (is_empty)
        return err_set(msg, ERR_INVALID,
                       "%s is an empty database that no cluster has used, not "
                       "a backup. Use a snapshot from `etcdctl snapshot save`",
                       request->from);
    /* --skip-hash-check allows a copy of etcd's own database file, which has no
     * trailing checksum. */
    if (err < 0 || request->skip_hash_check)
        return err;
    if (!r->image.has_sum)
        return err_set(msg, ERR_INVALID,
                       "snapshot missing hash but --skip-hash-check=false");
    return bbolt_file_check_sum(&r->image, msg);
}

static int build_from_image(void *arg, const char *dir,
                            struct restore_edits *edits, struct errmsg *msg)
{
    const struct snapshot_restore *r = arg;
    struct data_path kv_dir = data_path(dir, DATA_NAME_STORE);
    struct progress_meter meter;
    struct snapshot_build build = {r->image.file, kv_dir.text, tool_report,
                                   &meter};
    struct snapshot_info info;
    int err;

    tool_progress_meter(&meter, r->request->progress, "restoring");
    err = snapshot_build(&build, &info, msg);
    progress_meter_end(&meter);
    edits->etcd_bytes = info.by_chorad ? 0 : info.bytes;
    edits->bump_by = r->request->bump_revision;
    return err;
}

int snapshot_restore(const struct restore_request *request, struct errmsg *msg)
{
    struct snapshot_restore r = {request, {.file = {.fd = -1}}};
    struct restore_source source = {check_image, build_from_image, &r};
    int err;

    if (database_is_meant(request->from))
        return salvage_restore(request, msg);
    err = restore_member(request, &source, msg);
    bbolt_file_close(&r.image);
    if (err == 0 && request->hook == NULL) {
        (void)printf("restored %s: ", request->from);
        restore_print_start(request);
    }
    return err;
}
