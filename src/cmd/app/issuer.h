/* Issues the credentials of an application, for "chorad app add" and "chorad app renew". */
#ifndef CHORAD_CMD_APP_ISSUER_H
#define CHORAD_CMD_APP_ISSUER_H

#include "internal.h"

struct issuer_options {
    const char *out; /* NULL: the default folder */
    uint64_t days;
    const char *ca_dir;
    bool gateway;
    struct connection_options connection;
};

extern const struct flag issuer_flags[];
#define ISSUER_FLAGS(options, field)                                           \
    FLAGS_SHARED(issuer_flags, struct issuer_options, options, field)

/* Takes the member's endpoint, and its CA if the application needs that to be identified. */
void issuer_take_defaults(struct member_defaults *defaults,
                          struct issuer_options *options);

struct issuer {
    struct app_session *s;
    struct app_folder folder;
    bool has_ca;
    struct tls_pair ca;
    int64_t lifetime_s;
    int64_t ca_until_s;
    bool is_gateway;
    bool has_created;
    bool has_issued;
};

/* Reads the application's folder and the CA, if there is one. Close it after an error too. */
int issuer_open(struct issuer *is, struct app_session *s,
                const struct issuer_options *options);
void issuer_close(struct issuer *is);

bool issuer_needs_password(const struct issuer *is);
/* Needs a CA. */
bool issuer_has_usable_certificate(const struct issuer *is);

/* The other two need the folder. Each reports an error in the session's message. */
int issuer_create_folder(struct issuer *is);
/* Writes a new certificate, and records it in the cluster. */
int issuer_issue_certificate(struct issuer *is);
/* Sets a new password, and creates the user if it is missing. */
int issuer_issue_password(struct issuer *is);

/* Prints a note if the new credentials end a revocation. */
void issuer_print_readmission(const struct issuer *is);
/* Prints what the folder has, and how to try it. */
void issuer_print_folder(const struct issuer *is);

#endif
