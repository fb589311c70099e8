/* Computes a member's id, and encodes and decodes its JSON. */
#include "member.h"

#include "chorad/base/be.h"
#include "chorad/base/check.h"
#include "chorad/base/json_writer.h"
#include "chorad/json.h"
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

void strings_free(char **list)
{
    for (char **s = list; s != NULL && *s != NULL; s++)
        free(*s);
    free(list);
}

char **strings_copy(char *const *list)
{
    size_t n = 0;

    while (list != NULL && list[n] != NULL)
        n++;
    char **copy = mem_zalloc((n + 1) * sizeof(char *));
    for (size_t i = 0; i < n; i++)
        copy[i] = mem_strdup(list[i]);
    return copy;
}

void cluster_member_close(struct cluster_member *member)
{
    free(member->name);
    strings_free(member->peer_urls);
    strings_free(member->client_urls);
    *member = (struct cluster_member){0};
}

/* Returns the first 8 bytes of the SHA-1 digest. It serves only to compute the
 * same ids as etcd, not for security. */
static uint64_t sha1_head(const void *data, size_t len)
{
    uint8_t digest[EVP_MAX_MD_SIZE];

    CHECK(EVP_Digest(data, len, digest, NULL, EVP_sha1(), NULL) == 1);
    return be_get_u64(digest);
}

static int compare_strings(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

struct cluster_member cluster_member_copy(const struct cluster_member *member)
{
    return (struct cluster_member){
        .id = member->id,
        .name = mem_strdup(member->name != NULL ? member->name : ""),
        .peer_urls = strings_copy(member->peer_urls),
        .client_urls = strings_copy(member->client_urls),
        .is_learner = member->is_learner,
    };
}

uint64_t cluster_member_id(const char *const *peer_urls, const char *token)
{
    struct buf text = {0};
    size_t n = 0;

    while (peer_urls[n] != NULL)
        n++;
    const char **sorted = mem_alloc((n + 1) * sizeof(char *));
    memcpy(sorted, peer_urls, n * sizeof(char *));
    /* Sort the URLs, so that all members compute the same id whatever the order
     * in their flags. */
    qsort(sorted, n, sizeof(char *), compare_strings);
    for (size_t i = 0; i < n; i++)
        buf_append(&text, sorted[i], strlen(sorted[i]));
    buf_append(&text, token, strlen(token));
    uint64_t id = sha1_head(text.data, text.len);
    free(sorted);
    buf_close(&text);
    return id;
}

/* A removed id cannot be reused, so the hash includes the time. A member that
 * is added again with the same URLs, in a later second, gets a new id. */
uint64_t cluster_added_member_id(const char *const *peer_urls, uint64_t unix_s)
{
    char *token = mem_printf("%" PRIu64, unix_s);
    uint64_t id = cluster_member_id(peer_urls, token);

    free(token);
    return id;
}

static int compare_id_numbers(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a;
    uint64_t y = *(const uint64_t *)b;

    return x < y ? -1 : x > y;
}

/* Members that start with the same flags compute the same cluster id, by which
 * they recognize each other. */
uint64_t cluster_id(uint64_t *ids, size_t n)
{
    uint8_t *bytes = mem_alloc(n * 8 + 1);

    qsort(ids, n, sizeof(uint64_t), compare_id_numbers);
    for (size_t i = 0; i < n; i++)
        be_put_u64(bytes + i * 8, ids[i]);
    uint64_t id = sha1_head(bytes, n * 8);
    free(bytes);
    return id;
}

/* ---- encoding JSON, with the fields in the order of etcd's Go structs ---- */

static void write_raft_fields(struct json_writer *w,
                              const struct cluster_member *member)
{
    json_write_strings(w, "peerURLs", (const char *const *)member->peer_urls);
    if (member->is_learner)
        json_write_bool(w, "isLearner", true);
}

static void write_attributes(struct json_writer *w,
                             const struct cluster_member *member)
{
    if (member->name != NULL && member->name[0])
        json_write_string(w, "name", member->name);
    if (member->client_urls != NULL && member->client_urls[0] != NULL)
        json_write_strings(w, "clientURLs",
                           (const char *const *)member->client_urls);
}

void json_append_raft_attributes(struct buf *out,
                                 const struct cluster_member *member)
{
    struct json_writer w = {out, JSON_HTML_SAFE};

    json_begin_object(&w, NULL);
    write_raft_fields(&w, member);
    json_end_object(&w);
}

void json_append_attributes(struct buf *out,
                            const struct cluster_member *member)
{
    struct json_writer w = {out, JSON_HTML_SAFE};

    json_begin_object(&w, NULL);
    write_attributes(&w, member);
    json_end_object(&w);
}

static void write_member_fields(struct json_writer *w,
                                const struct cluster_member *member)
{
    json_write_u64(w, "id", member->id);
    write_raft_fields(w, member);
    write_attributes(w, member);
}

static void write_member(struct json_writer *w,
                         const struct cluster_member *member)
{
    json_begin_object(w, NULL);
    write_member_fields(w, member);
    json_end_object(w);
}

/* Terminates the buffer and returns it as a string, which the caller frees. */
static char *own_text(struct buf *buf)
{
    buf_append(buf, "", 1);
    return (char *)buf->data;
}

char *cluster_member_json(const struct cluster_member *member)
{
    struct buf out = {0};

    write_member(&(struct json_writer){&out, JSON_HTML_SAFE}, member);
    return own_text(&out);
}

char *cluster_learner_json(const struct cluster_member *member,
                           size_t max_learners)
{
    struct buf out = {0};
    struct json_writer w = {&out, JSON_HTML_SAFE};

    json_begin_object(&w, NULL);
    write_member_fields(&w, member);
    json_write_u64(&w, CONTEXT_MAX_LEARNERS, max_learners);
    json_end_object(&w);
    return own_text(&out);
}

/* etcd's context for a promotion has no peer URLs, and Go encodes that nil
 * slice as null. */
char *cluster_promote_json(uint64_t id)
{
    return mem_printf(
        "{\"id\":%" PRIu64 ",\"peerURLs\":null,\"isPromote\":true}", id);
}

/* The trailing newline matches Go's JSON encoder. */
char *cluster_list_json(const struct cluster_member *members, size_t n)
{
    struct buf out = {0};
    struct json_writer w = {&out, JSON_HTML_SAFE};

    if (n == 0)
        return mem_strdup("null\n");
    json_begin_array(&w, NULL);
    for (size_t i = 0; i < n; i++)
        write_member(&w, &members[i]);
    json_end_array(&w);
    buf_append(&out, "\n", 1);
    return own_text(&out);
}

/* ---- decoding JSON ---- */

static char **strings_from_json(json_object *array)
{
    size_t n = json_object_is_type(array, json_type_array)
                   ? json_object_array_length(array)
                   : 0;
    char **list = mem_zalloc((n + 1) * sizeof(char *));

    for (size_t i = 0; i < n; i++) {
        /* json-c returns NULL for a JSON null, which Go decodes as an empty
         * string. */
        const char *s =
            json_object_get_string(json_object_array_get_idx(array, i));
        list[i] = mem_strdup(s != NULL ? s : "");
    }
    return list;
}

static void read_url_list(json_object *obj, const char *name, char ***urls)
{
    json_object *field;

    if (!json_object_object_get_ex(obj, name, &field))
        return;
    strings_free(*urls);
    *urls = strings_from_json(field);
}

static int read_member_fields(json_object *obj, struct cluster_member *member)
{
    json_object *field = NULL;

    if (json_object_object_get_ex(obj, "id", &field)) {
        if (!json_object_is_type(field, json_type_int))
            return ERR_INVALID;
        member->id = json_object_get_uint64(field);
    }
    read_url_list(obj, "peerURLs", &member->peer_urls);
    read_url_list(obj, "clientURLs", &member->client_urls);
    if (json_object_object_get_ex(obj, "isLearner", &field))
        member->is_learner = json_object_get_boolean(field);
    if (json_object_object_get_ex(obj, "name", &field)) {
        const char *name = json_object_get_string(field);
        free(member->name);
        member->name = mem_strdup(name != NULL ? name : "");
    }
    return 0;
}

int cluster_member_read(struct bytes json, struct cluster_member *member)
{
    json_object *obj = json_read(json, json_type_object);
    int err = obj != NULL ? read_member_fields(obj, member) : ERR_INVALID;

    json_object_put(obj);
    return err;
}

int member_complete(struct cluster_member *member, int err)
{
    if (err == 0 && member->id == 0)
        err = ERR_INVALID;
    if (err < 0) {
        cluster_member_close(member);
        return err;
    }
    if (member->name == NULL)
        member->name = mem_strdup("");
    if (member->peer_urls == NULL)
        member->peer_urls = strings_copy(NULL);
    if (member->client_urls == NULL)
        member->client_urls = strings_copy(NULL);
    return 0;
}

int member_from_json(struct bytes json, struct cluster_member *member)
{
    *member = (struct cluster_member){0};
    return member_complete(member, cluster_member_read(json, member));
}

static int compare_by_member_id(const void *a, const void *b)
{
    return compare_id_numbers(&((const struct cluster_member *)a)->id,
                              &((const struct cluster_member *)b)->id);
}

int cluster_list_read(struct bytes json, struct cluster_list *out)
{
    json_object *array = json_read(json, json_type_array);
    size_t n = array != NULL ? json_object_array_length(array) : 0;
    int err = array != NULL && n <= MEMBERS_MAX ? 0 : ERR_INVALID;

    *out = (struct cluster_list){0};
    if (err == 0)
        out->members = mem_zalloc((n + 1) * sizeof(*out->members));
    for (size_t i = 0; i < n && err == 0; i++) {
        struct cluster_member *member = &out->members[i];
        json_object *obj = json_object_array_get_idx(array, i);
        err = json_object_is_type(obj, json_type_object)
                  ? member_complete(member, read_member_fields(obj, member))
                  : ERR_INVALID;
        /* Count only valid members. An invalid one holds no memory at this
         * point. */
        out->n += err == 0;
    }
    json_object_put(array);
    if (err < 0)
        cluster_list_close(out);
    else if (out->n > 1)
        qsort(out->members, out->n, sizeof(*out->members),
              compare_by_member_id);
    return err;
}

void member_list_drop(struct cluster_list *list, struct cluster_member *member)
{
    size_t after = --list->n - (size_t)(member - list->members);

    cluster_member_close(member);
    memmove(member, member + 1, after * sizeof(*member));
}

void cluster_list_close(struct cluster_list *list)
{
    for (size_t i = 0; i < list->n; i++)
        cluster_member_close(&list->members[i]);
    free(list->members);
    *list = (struct cluster_list){0};
}
