/* Moves a host's CA files through the stages of a rotation. */
#include "internal.h"

#include "chorad/base/base64.h"
#include "chorad/base/file.h"
#include "chorad/base/trim.h"
#include "chorad/managed_rotation.h"
#include "chorad/pki.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

/* The line is "chorad-cas1", and for each CA ",OLD_ID,CERTIFICATE,KEY". The PEM texts are in
 * Base64. */
#define CAS_LINE_PREFIX "chorad-cas1"

static const char *const ca_names[ROTATION_CAS] = {"ca", "peer-ca"};

struct ca_files {
    const char *dir;
    const char *name;
    struct tls_pair pair;
    struct tls_ca_ids ids;
};

static struct bytes pem_text_of(const struct buf *text)
{
    return bytes_of(text->data, text->len);
}

/* Close files->pair even after an error. */
static int read_ca_files(const char *dir, int ca, struct ca_files *files,
                         struct errmsg *msg)
{
    int err;

    *files = (struct ca_files){.dir = dir, .name = ca_names[ca]};
    err = pki_read(dir, files->name, &files->pair, msg);
    if (err == 0)
        err = tls_bundle_cas(pem_text_of(&files->pair.cert), &files->ids, msg);
    return err < 0 ? err_wrap(msg, err, "%s/%s.pem", dir, files->name) : 0;
}

int rotation_read(const char *dir, struct rotation_state *out,
                  struct errmsg *msg)
{
    int err = 0;

    for (int ca = 0; ca < ROTATION_CAS && err == 0; ca++) {
        struct ca_files files;

        err = read_ca_files(dir, ca, &files, msg);
        out->cas[ca] = files.ids;
        tls_pair_close(&files.pair);
    }
    return err;
}

/* ---- adding the new CAs ---- */

static void append_pem(struct buf *to, const struct buf *text)
{
    buf_append(to, "\n", 1);
    buf_append(to, text->data, text->len);
}

/* Choosing the signer again drops the key that an interrupted call has left. */
static int add_next_ca(struct ca_files *files, const struct tls_pair *next,
                       struct errmsg *msg)
{
    const struct tls_ca_choice choice = {.signer = files->ids.signer};
    struct tls_pair both = {0};
    struct tls_ca_ids ids = {0};
    int err;

    append_pem(&files->pair.cert, &next->cert);
    append_pem(&files->pair.key, &next->key);
    err = tls_choose_cas(&files->pair, choice, &both, msg);
    if (err == 0)
        err = tls_bundle_cas(pem_text_of(&both.cert), &ids, msg);
    if (err == 0 && ids.next == 0)
        err = err_set(msg, ERR_INVALID, "the new CA does not replace %s.pem",
                      files->name);
    if (err == 0)
        err = managed_revoke_invitations(files->dir, msg);
    if (err == 0)
        err = pki_write(files->dir, files->name, &both, msg);
    tls_pair_close(&both);
    return err;
}

struct successor {
    struct tls_pair pair;
    struct errmsg *msg;
    int err;
};

static void issue_successor(void *arg, const struct tls_identity *old)
{
    struct successor *next = arg;
    struct tls_validity period = pki_period(MANAGED_CA_LIFETIME_S);
    const struct tls_request request = {
        .common_name = old->common_name,
        .uses = TLS_USE_CA,
        .from_s = MAX(period.from_s, old->validity.from_s + 1),
        .until_s = period.until_s};

    next->err = tls_issue(&request, NULL, &next->pair, next->msg);
}

int rotation_start(const char *dir, struct errmsg *msg)
{
    int err = 0;

    for (int ca = 0; ca < ROTATION_CAS && err == 0; ca++) {
        struct successor next = {.msg = msg};
        struct ca_files files;

        err = read_ca_files(dir, ca, &files, msg);
        if (err == 0 && files.ids.next == 0 && files.ids.previous == 0) {
            tls_visit_identity(pem_text_of(&files.pair.cert), issue_successor,
                               &next);
            err =
                next.err < 0 ? next.err : add_next_ca(&files, &next.pair, msg);
        }
        tls_pair_close(&next.pair);
        tls_pair_close(&files.pair);
    }
    return err;
}

/* ---- passing them to another host ---- */

int rotation_export(const char *dir, struct buf *line, struct errmsg *msg)
{
    int err = 0;

    buf_printf(line, CAS_LINE_PREFIX);
    for (int ca = 0; ca < ROTATION_CAS && err == 0; ca++) {
        struct tls_ca_choice choice = {.is_alone = true};
        struct tls_pair next = {0};
        struct ca_files files;

        err = read_ca_files(dir, ca, &files, msg);
        choice.signer = rotation_newest(&files.ids);
        if (err == 0)
            err = tls_choose_cas(&files.pair, choice, &next, msg);
        buf_printf(line, ",%08" PRIx32 ",",
                   files.ids.next != 0 ? files.ids.signer : files.ids.previous);
        base64_encode(line, BASE64_URL, pem_text_of(&next.cert));
        buf_printf(line, ",");
        base64_encode(line, BASE64_URL, pem_text_of(&next.key));
        tls_pair_close(&next);
        tls_pair_close(&files.pair);
    }
    buf_printf(line, "\n");
    return err;
}

struct offered_ca {
    uint32_t old_id;
    uint32_t id;
    struct tls_pair pair;
};

static struct bytes cut_line_field(struct bytes *rest)
{
    const uint8_t *comma = memchr(rest->data, ',', rest->len);
    struct bytes field = bytes_of(
        rest->data, comma != NULL ? (size_t)(comma - rest->data) : rest->len);
    size_t used = field.len + (comma != NULL);

    *rest = bytes_of(rest->data + used, rest->len - used);
    return field;
}

static bool parse_offered_ca(struct bytes *rest, struct offered_ca *out)
{
    struct bytes id = cut_line_field(rest);
    char digits[sizeof("00000000")];
    struct tls_ca_choice choice = {.is_alone = true};
    struct tls_pair given = {0};
    struct tls_cert_facts facts;
    struct tls_ca_ids ids = {0};
    bool is_valid =
        id.len == sizeof(digits) - 1 &&
        base64_decode(&given.cert, BASE64_URL, cut_line_field(rest)) == 0 &&
        base64_decode(&given.key, BASE64_URL, cut_line_field(rest)) == 0 &&
        tls_bundle_cas(pem_text_of(&given.cert), &ids, NULL) == 0;

    (void)snprintf(digits, sizeof(digits), "%.*s", (int)id.len,
                   (const char *)id.data);
    out->old_id = (uint32_t)strtoul(digits, NULL, 16);
    out->id = choice.signer = ids.signer;
    is_valid =
        is_valid && tls_choose_cas(&given, choice, &out->pair, NULL) == 0 &&
        tls_inspect(pem_text_of(&out->pair.cert), &out->pair, &facts, NULL) ==
            0 &&
        facts.is_ca && facts.signed_by_ca;
    tls_pair_close(&given);
    return is_valid;
}

static int check_offered_ca(const struct offered_ca *offer,
                            const struct tls_ca_ids *own, struct errmsg *msg)
{
    if (rotation_newest(own) == offer->id)
        return 0;
    if (own->signer != offer->old_id)
        return err_set(msg, ERR_INVALID,
                       "the new CAs do not replace this host's; they are from "
                       "another cluster or another rotation");
    if (own->next != 0)
        return err_set(msg, ERR_EXISTS,
                       "this host already has other new CAs; run \"chorad "
                       "cluster rotate-ca cancel\" here first");
    if (own->previous != 0)
        return err_set(msg, ERR_EXISTS,
                       "this host has not finished the last rotation; run "
                       "\"chorad cluster rotate-ca finish\" here first");
    return 0;
}

int rotation_accept(const char *dir, struct bytes line, struct errmsg *msg)
{
    struct offered_ca offers[ROTATION_CAS] = {0};
    struct ca_files files[ROTATION_CAS] = {0};
    struct bytes rest = trim_text(line);
    int err = 0;

    if (rest.len == 0 ||
        bytes_cmp(cut_line_field(&rest), bytes_of_string(CAS_LINE_PREFIX)) !=
            0 ||
        !parse_offered_ca(&rest, &offers[ROTATION_CLIENT]) ||
        !parse_offered_ca(&rest, &offers[ROTATION_PEER]) || rest.len > 0)
        err = err_set(msg, ERR_INVALID,
                      "the new CAs are missing or damaged; pipe the output of "
                      "\"chorad cluster rotate-ca start\" into this command");
    for (int ca = 0; ca < ROTATION_CAS && err == 0; ca++) {
        err = read_ca_files(dir, ca, &files[ca], msg);
        if (err == 0)
            err = check_offered_ca(&offers[ca], &files[ca].ids, msg);
    }
    for (int ca = 0; ca < ROTATION_CAS; ca++) {
        if (err == 0 && rotation_newest(&files[ca].ids) != offers[ca].id)
            err = add_next_ca(&files[ca], &offers[ca].pair, msg);
        tls_pair_close(&offers[ca].pair);
        tls_pair_close(&files[ca].pair);
    }
    return err;
}

/* ---- the later steps ---- */

static int write_ca_file(const struct ca_files *files, const char *extension,
                         const struct buf *text, mode_t mode,
                         struct errmsg *msg)
{
    char *path = mem_printf("%s/%s.%s", files->dir, files->name, extension);
    int err = file_write_atomic(path, text->data, text->len, mode, msg);

    free(path);
    return err;
}

/* The files are also written if the CA has taken the step, because an interrupted call may
 * have left a key that must go. */
static int apply_to_ca(const struct ca_files *files, enum rotation_step step,
                       struct errmsg *msg)
{
    const struct tls_ca_ids *ids = &files->ids;
    const struct tls_ca_choice choices[] = {
        [ROTATION_SWITCH] = {.signer = rotation_newest(ids)},
        [ROTATION_FINISH] = {.signer = ids->signer, .dropped = ids->previous},
        [ROTATION_CANCEL] = {.signer = ids->signer, .dropped = ids->next}};
    struct tls_pair chosen = {0};
    int err = tls_choose_cas(&files->pair, choices[step], &chosen, msg);

    if (err < 0)
        (void)err_wrap(msg, err, "%s/%s.key", files->dir, files->name);
    /* pki_read expects the old key only while the old certificate is there. */
    if (err == 0 && step == ROTATION_FINISH)
        err = write_ca_file(files, "key", &chosen.key, 0600, msg);
    if (err == 0)
        err = write_ca_file(files, "pem", &chosen.cert, 0644, msg);
    if (err == 0 && step != ROTATION_FINISH)
        err = write_ca_file(files, "key", &chosen.key, 0600, msg);
    tls_pair_close(&chosen);
    return err;
}

int rotation_apply(const char *dir, enum rotation_step step, struct errmsg *msg)
{
    int err = 0;

    for (int ca = 0; ca < ROTATION_CAS && err == 0; ca++) {
        struct ca_files files;

        err = read_ca_files(dir, ca, &files, msg);
        if (err == 0)
            err = apply_to_ca(&files, step, msg);
        tls_pair_close(&files.pair);
    }
    return err;
}
