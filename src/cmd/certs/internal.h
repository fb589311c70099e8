/* Declares what the "chorad certs" commands share. */
#ifndef CHORAD_CERTS_INTERNAL_H
#define CHORAD_CERTS_INTERNAL_H

#include "chorad/crl_set.h"
#include "chorad/tls.h"
#include "cmd/certs.h"
#include "cmd/connection.h"

/* ---- signing.c ---- */

extern const struct flag certs_out_flag[];
#define CERTS_OUT_FLAG(options, field)                                         \
    FLAGS_SHARED(certs_out_flag, const char *, options, field)
extern const struct flag certs_days_flag[];
#define CERTS_DAYS_FLAG(options, field)                                        \
    FLAGS_SHARED(certs_days_flag, uint64_t, options, field)

/* The options of the commands that sign with an existing CA. */
struct signing_options {
    const char *out;
    uint64_t days;
    const char *ca_dir;
    struct connection_options connection;
};

/* --ca-dir and the connection flags. */
extern const struct flag signing_flags[];
#define SIGNING_FLAGS(options, field)                                          \
    FLAGS_SHARED(signing_flags, struct signing_options, options, field)

void certs_take_defaults(struct member_defaults *defaults,
                         struct signing_options *options);

/* Returns the directory of the CA: --ca-dir, --out, or that of this host's member. */
const char *certs_ca_dir(const struct signing_options *options);
/* Close `ca` even after an error. */
int certs_read_ca(const struct signing_options *options, struct tls_pair *ca,
                  struct errmsg *msg);

/* Writes DIR/ca.pem, with which an application verifies the members. While the CA is being
 * replaced, it adds the new certificate to that file. */
int certs_copy_ca(const char *dir, const struct tls_pair *ca,
                  struct errmsg *msg);

/* Returns whether DIR/NAME.EXTENSION exists. */
bool certs_has_file(const char *dir, const char *name, const char *extension);

/* ---- ca_files.c ---- */

/* Call it with the new content of DIR/ca.pem. It prints a note if that has several CAs, and
 * updates their own files in an application's folder. */
int certs_announce_cas(const char *dir, struct bytes bundle,
                       struct errmsg *msg);

/* ---- lists.c ---- */

/* Adds the revocation lists and the certificates in a file of any name and content. It fails
 * only for a file that is meant as a list, but cannot be read as one. */
int certs_add_file(struct crl_set *lists, const char *path, bool *is_list,
                   struct errmsg *msg);
/* The same for each file of a directory. */
int certs_add_directory(struct crl_set *lists, const char *dir,
                        struct errmsg *msg);
/* Adds the lists beside the CA, and those that the settings of a member name. `member` may be
 * NULL. */
int certs_add_known_lists(struct crl_set *lists, const char *ca_dir,
                          const struct member_settings *member,
                          const struct tls_pair *ca, struct errmsg *msg);

/* ---- cluster.c ---- */

/* The lists are empty unless `is_known`. */
struct certs_cluster {
    bool is_known;
    /* A record is a role, so adding one would outdate the JWTs of all clients. */
    bool takes_records;
    struct admin_names roles;
    struct admin_names users;
    struct admin *admin;
    struct tool_connection connection;
};

/* Asks the managed member that has the CA, or else the given endpoints, if any. Certificates
 * can be issued without a cluster, so these functions only warn of a failure. */
void certs_cluster_open(struct certs_cluster *cluster,
                        const struct signing_options *options,
                        const struct tls_pair *ca);
void certs_cluster_record(struct certs_cluster *cluster,
                          const struct certificate_record *record);
void certs_cluster_close(struct certs_cluster *cluster);

#endif
