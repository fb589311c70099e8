/* Declares what the "chorad app" commands share.
 *
 * Every step can be repeated, so an interrupted command is finished by running it again. */
#ifndef CHORAD_CMD_APP_INTERNAL_H
#define CHORAD_CMD_APP_INTERNAL_H

#include "chorad/tls.h"
#include "cmd/app.h"
#include "cmd/connection.h"

/* ---- session.c ---- */

/* One run of a command. The cluster's state is as of its start. */
struct app_session {
    const void *options; /* the command's own struct */
    const struct connection_options *connection_options;
    struct tool_connection connection;
    struct admin *admin;
    struct arena arena;
    struct errmsg msg;
    bool has_auth;
    struct admin_names roles; /* all of the cluster */
    /* Set by a step that has printed a warning, for the exit status. */
    bool is_incomplete;

    /* The application that the command names, if any. */
    const char *name;
    const char *shown; /* the name, as a word for a shell */
    bool has_user;
    struct admin_names user_roles;
    struct admin_credentials credentials;
};

/* Connects, reads that state, calls `run`, and returns an `enum exit_code`. */
int app_session_run(const struct invocation *call,
                    const struct connection_options *connection,
                    int (*run)(struct app_session *s));

/* Sets *out to another user that has the role with the application's name, or to NULL. */
int app_find_sharer(struct app_session *s, const char **out);

/* ---- folder.c: the files that an application gets ---- */

struct app_folder {
    const char *dir;
    const char *password; /* NULL: none */
    bool has_certificate;
    struct certificate_record certificate;
    size_t ca_count; /* set by app_folder_finish */
    /* Set by app_folder_finish if the folder has the host's endpoints instead of these. */
    const char *container_endpoints;
};

/* Reads the folder `out`, or the default one if that is NULL. It must be missing, empty or
 * this application's. */
int app_folder_read(struct app_session *s, const char *out,
                    struct app_folder *folder);
/* Creates the folder, and writes its user. */
int app_folder_create(struct app_session *s, const struct app_folder *folder);
/* Writes the password, or removes the file if it is NULL. */
int app_folder_set_password(struct app_session *s, struct app_folder *folder,
                            const char *password);
/* Writes the other files, and checks that the cluster accepts the credentials. */
int app_folder_finish(struct app_session *s, struct app_folder *folder);

/* ---- env_script.c ---- */

struct app_script {
    const char *user;
    const char *origin; /* with the user, it identifies the folder */
    const char *dir;    /* the folder's absolute path */
    bool has_ca;
    bool has_certificate;
    bool has_password;
};
/* Appends the text of etcdctl.env. */
void app_compose_script(struct buf *out, const struct app_script *script);

/* ---- host_folder.c: a folder that a container writes for its host ---- */

/* Sets *out to the folder for a command without --out. */
int app_host_default_folder(struct app_session *s, const char **out);
/* ERR_INVALID if `path` is, or leads through, a symbolic link in the host's directory. */
int app_host_refuse_links(struct app_session *s, const char *path);
/* Returns the addresses at which the host reaches the members, with commas, or NULL. */
const char *app_host_endpoints(const struct app_session *s);
/* Makes the host's user the owner of a folder of the host. Warns of a failure. */
void app_host_give_folder(struct app_session *s,
                          const struct app_folder *folder);

/* ---- grants.c: an application's permissions ---- */

struct app_grants {
    const Authpb__Permission **items;
    size_t count;
};
/* Collects the permissions of all the roles, in the session's arena. */
int app_read_grants(struct app_session *s, const struct admin_names *roles,
                    struct app_grants *out);

struct app_account {
    const char *user;
    struct admin_names roles;
    struct app_grants grants;
};

struct app_accounts {
    struct app_account *items;
    size_t count;
};
/* Reads those of the users that exist and are applications, in the same order. After an error,
 * `out` has a part of them. */
int app_read_accounts(struct app_session *s, const struct admin_names *users,
                      struct app_accounts *out);

bool app_is_application(const char *user, const struct admin_names *roles);
/* Returns whether the permission is for one of the prefixes. */
bool app_is_requested(const struct flag_list *prefixes,
                      const Authpb__Permission *permission);

/* ---- warning.c ---- */

/* Prints "Warning: ", the text and a line break. The command then exits with EXIT_DAMAGED. */
void app_warn(struct app_session *s, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Prints a warning as app_warn does, but leaves the exit status as it is. It is for a command
 * that has done what was typed, which may not be what was meant. */
void app_caution(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* ---- overlap.c ---- */

struct app_request {
    const struct flag_list *prefixes;
    bool read_only;
    bool has_limit;
};
/* Call it after the prefixes are granted. It only calls app_caution, also after a failure. */
void app_check_prefixes(struct app_session *s,
                        const struct app_request *request);

#endif
