/* Members, snapshots and commands for the tests of the tools. */
#include "tool_fixture.h"

#include "chorad/cluster.h"
#include "chorad/lease.h"
#include "chorad/snapshot.h"
#include "chorad/wal.h"
#include "test_mvcc.h"

#include <fcntl.h>
#include <openssl/evp.h>

#define ARGS_MAX 32

static const char member_json[] =
    "{\"id\":119,\"peerURLs\":[\"http://localhost:2380\"],\"name\":\"m\","
    "\"clientURLs\":[\"http://localhost:2379\"]}";

int tool_setup(void **state)
{
    struct tool_fixture *f = mem_zalloc(sizeof(*f));

    log_set_level(LOG_WARN);
    strcpy(f->root, "/tmp/test_tool.XXXXXX");
    assert_non_null(mkdtemp(f->root));
    f->out = mem_strdup("");
    f->err = mem_strdup("");
    *state = f;
    return 0;
}

int tool_teardown(void **state)
{
    struct tool_fixture *f = *state;

    assert_int_equal(file_remove_tree(f->root, NULL), 0);
    free(f->out);
    free(f->err);
    free(f);
    return 0;
}

char *tool_path(const struct tool_fixture *f, const char *name)
{
    return mem_printf("%s/%s", f->root, name);
}

/* ---- running --------------------------------------------------------- */

/* The stream goes to a file from here on; what gives it back. */
static int divert(struct tool_fixture *f, FILE *stream, const char *name)
{
    char *path = tool_path(f, name);
    int saved;
    int fd;

    (void)fflush(stream);
    saved = dup(fileno(stream));
    fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    assert_true(saved >= 0 && fd >= 0);
    assert_true(dup2(fd, fileno(stream)) >= 0);
    (void)close(fd);
    free(path);
    return saved;
}

static void restore_stream(struct tool_fixture *f, FILE *stream, int saved,
                           const char *name, char **text)
{
    char *path = tool_path(f, name);
    struct buf buf = {0};

    (void)fflush(stream);
    assert_true(dup2(saved, fileno(stream)) >= 0);
    (void)close(saved);
    assert_int_equal(file_read(path, 1 << 20, &buf, NULL), 0);
    buf_append(&buf, "", 1);
    free(*text);
    *text = (char *)buf.data;
    (void)unlink(path);
    free(path);
}

int tool_run(struct tool_fixture *f, const char *line)
{
    struct buf text = {0};
    char *argv[ARGS_MAX + 1] = {(char[]){"chorad"}};
    int argc = 1;
    char *rest;
    int out;
    int err;
    int code;

    for (; *line != '\0'; line++)
        if (*line == '%')
            buf_printf(&text, "%s", f->root);
        else
            buf_append(&text, line, 1);
    buf_append(&text, "", 1);
    for (char *word = strtok_r((char *)text.data, " ", &rest);
         word != NULL && argc < ARGS_MAX; word = strtok_r(NULL, " ", &rest))
        argv[argc++] = word;
    out = divert(f, stdout, "stdout");
    err = divert(f, stderr, "stderr");
    code = tool_knows(argc, argv) ? tool_main(argc, argv) : -1;
    restore_stream(f, stdout, out, "stdout", &f->out);
    restore_stream(f, stderr, err, "stderr", &f->err);
    buf_close(&text);
    return code;
}

const char *tool_must(struct tool_fixture *f, const char *line)
{
    int code = tool_run(f, line);

    if (code != 0)
        fail_msg("chorad %s: exit code %d: %s%s", line, code, f->out, f->err);
    return f->out;
}

/* ---- a member -------------------------------------------------------- */

/* Entries 1 and 2: the member itself, and a lease. */
static void put_domain(struct kv *kv)
{
    struct cluster_change change = {CLUSTER_ADD, TOOL_MEMBER_ID,
                                    text(member_json)};
    uint64_t id = TOOL_MEMBER_ID;
    struct cluster *cluster;
    struct lessor *lessor;
    int64_t ttl_s;

    assert_int_equal(cluster_open(kv->store, &cluster, NULL), 0);
    cluster_apply(cluster, &change);
    cluster_save_conf_state(cluster, &id, 1, NULL, 0);
    cluster_close(cluster);
    kv_mark(kv);
    assert_int_equal(lessor_open(kv->store, 1, &lessor, NULL), 0);
    assert_int_equal(lessor_grant(lessor, TOOL_LEASE, 60, 0, &ttl_s), 0);
    lessor_close(lessor);
    kv_mark(kv);
}

static void put_keys(struct kv *kv)
{
    kv_put(kv, "a", "1");
    kv_put(kv, "b", "2");
    kv_put(kv, "a", "3");
    mvcc_txn_begin(kv->mvcc);
    mvcc_txn_put(kv->mvcc, text("leased"), text("4"), TOOL_LEASE);
    (void)mvcc_txn_end(kv->mvcc);
    kv_mark(kv);
    assert_int_equal(kv_delete(kv, "b"), 1);
}

static void put_log(const char *dir, uint64_t commit)
{
    struct wal_metadata metadata = {TOOL_MEMBER_ID, TOOL_CLUSTER_ID};
    struct raft_hard_state hard_state = {TOOL_TERM, TOOL_MEMBER_ID, commit};
    struct raft_conf_change cc = {
        .v1 = true,
        .change_count = 1,
        .changes = {{RAFT_CONF_ADD_NODE, TOOL_MEMBER_ID}},
        .context = text(member_json)};
    struct raft_entry entries[TOOL_ENTRIES] = {raft_conf_change_entry(&cc)};
    struct wal_batch batch = {.entries = entries,
                              .entry_count = TOOL_ENTRIES,
                              .hard_state = &hard_state};
    struct wal *wal;

    for (size_t i = 0; i < TOOL_ENTRIES; i++) {
        entries[i].term = i == 0 ? 1 : TOOL_TERM;
        entries[i].index = i + 1;
    }
    assert_int_equal(wal_create(&wal, dir, NULL, &metadata, NULL), 0);
    assert_int_equal(wal_append(wal, &batch, NULL), 0);
    assert_int_equal(wal_close(wal, NULL), 0);
    raft_entry_unref(&entries[0]);
}

void tool_member(struct tool_fixture *f, const char *name)
{
    struct kv kv = {0};
    char *wal = mem_printf("%s/%s/member/wal", f->root, name);

    (void)snprintf(kv.dir, sizeof(kv.dir), "%s/%s/member/kv", f->root, name);
    assert_int_equal(file_make_dirs(kv.dir, NULL), 0);
    kv_open(&kv);
    put_domain(&kv);
    put_keys(&kv);
    assert_int_equal(kv.index, TOOL_ENTRIES);
    assert_int_equal(mvcc_revision(kv.mvcc), TOOL_REVISION);
    store_mark(kv.store, TOOL_ENTRIES, TOOL_TERM);
    kv_flush(&kv);
    assert_int_equal(mvcc_hash_kv(kv.mvcc, 0, &f->hash), 0);
    kv_close(&kv);
    put_log(wal, f->commit != 0 ? f->commit : TOOL_ENTRIES);
    free(wal);
}

/* ---- a snapshot's file ----------------------------------------------- */

static int append_bytes(void *arg, struct bytes bytes)
{
    buf_append(arg, bytes.data, bytes.len);
    return 0;
}

void tool_image(struct tool_fixture *f, const char *member, const char *name,
                bool with_sum)
{
    char *dir = mem_printf("%s/%s/member/kv", f->root, member);
    char *path = tool_path(f, name);
    struct store_config config = {.dir = dir};
    struct buf image = {0};
    struct snapshot_sink sink = {.write = append_bytes, .arg = &image};
    struct store_reader *reader;
    struct store *store;
    uint8_t sum[EVP_MAX_MD_SIZE];
    unsigned len;

    assert_int_equal(store_open(&config, &store, NULL), 0);
    assert_int_equal(store_reader_open(store, &reader), 0);
    assert_int_equal(store_read_begin(reader), 0);
    assert_int_equal(snapshot_write(reader, &sink, NULL), 0);
    store_read_end(reader);
    store_reader_close(reader);
    store_close(store);
    assert_int_equal(
        EVP_Digest(image.data, image.len, sum, &len, EVP_sha256(), NULL), 1);
    if (with_sum)
        buf_append(&image, sum, len);
    assert_int_equal(file_write_atomic(path, image.data, image.len, 0600, NULL),
                     0);
    buf_close(&image);
    free(path);
    free(dir);
}
