/* Implements "chorad cluster join". Each step leaves a record on disk, from which
 * a repeated command resumes:
 *
 *   pending                this host has chosen its random claim, and the inviting
 *                          member may have bound the token to it (see managed.h)
 *   host.json              the CAs are stored
 *   its "identity" field   the cluster has added the learner
 *   the settings file      the token's secret is not needed again, and the member can
 *                          start; it removes `pending` once it is a voter */
#include "cmd/cluster.h"
#include "cmd/cluster/host.h"

#include "chorad/base/file.h"
#include "chorad/client.h"
#include "chorad/pki.h"

#include <errno.h>
#include <unistd.h>

#define TOKEN_FILE_MAX_BYTES 4096

struct join_options {
    struct new_host_options host;
    const char *token_file;
    struct site_options site;
};

/* ---- the token ---- */

static int read_token_file(const char *path, struct managed_token *token,
                           struct errmsg *msg)
{
    char text[TOKEN_FILE_MAX_BYTES] = "";
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    size_t len;

    if (file == NULL)
        return err_errno(msg, errno, "cannot read --token-file");
    if (isatty(fileno(file))) {
        (void)fputs("Token: ", stderr);
        len = fgets(text, sizeof(text), file) != NULL ? strlen(text) : 0;
    } else {
        len = fread(text, 1, sizeof(text), file);
    }
    if (file != stdin)
        (void)fclose(file);
    if (len == 0)
        return err_set(
            msg, ERR_INVALID,
            "no token was given; get one with \"chorad cluster "
            "invite\". If this host's member has already started, it "
            "finishes its setup by itself");
    return managed_token_parse(bytes_of(text, len), token, msg);
}

/* `word` is the command's argument, or NULL. */
static int read_token(char *word, const struct join_options *options,
                      struct managed_token *token, struct errmsg *msg)
{
    const char *path = options->token_file;
    const char *name = options->host.name;
    int err;

    if (word != NULL && path != NULL)
        return err_set(msg, ERR_INVALID,
                       "pass a token or --token-file, not both");
    if (word == NULL || strcmp(word, "-") == 0) {
        err = read_token_file(path != NULL ? path : "-", token, msg);
    } else {
        err = managed_token_parse(bytes_of_string(word), token, msg);
        /* Overwrite the token, because other users can read the command line in
         * /proc. */
        memset(word, 'x', strlen(word));
    }
    if (err == 0 && name != NULL && strcmp(name, token->name) != 0)
        err = err_set(msg, ERR_INVALID,
                      "the token is for the name %s; omit --name, or get a "
                      "token for %.40s",
                      token->name, name);
    return err;
}

/* ---- the CAs and the settings ---- */

static int redeem_token(struct join *join, const struct buf *ca,
                        struct managed_grant *grant, struct errmsg *msg)
{
    const char *dir = join->site.dir;
    struct host_ports ports;
    struct buf claim = {0};
    int err = host_ports_open(&ports, &join->new.host, msg);

    if (err == 0)
        err = site_enter(&join->site, msg);
    if (err == 0 && !managed_file_exists(dir, MANAGED_PENDING)) {
        char random[MANAGED_HEX_SIZE];

        managed_random(random);
        err = managed_file_write(dir, MANAGED_PENDING, random, msg);
    }
    if (err == 0)
        err = managed_file_read(dir, MANAGED_PENDING, &claim, msg);
    site_leave();
    if (err == 0)
        err = managed_fetch_grant(&join->token, bytes_of(ca->data, ca->len),
                                  (char *)claim.data, &join->new.host, grant,
                                  msg);
    if (err == ERR_PERMISSION_DENIED) {
        struct errmsg reason = *msg;

        (void)err_set(msg, err,
                      "%s refused the join: %s. Get a new token with \"chorad "
                      "cluster invite\"",
                      join->token.address, reason.text);
    }
    host_ports_close(&ports);
    buf_close(&claim);
    return err;
}

/* `port` is one that the inviting member cannot reach, or 0. Only the peer port
 * is essential, so the others cause a warning. */
static int report_closed_port(const struct join *join, int port,
                              struct errmsg *msg)
{
    const struct managed_host *host = &join->new.host;

    if (port == host->port + MANAGED_PEER_PORT)
        return err_set(
            msg, ERR_IO,
            "%s cannot reach the peer port %d of %s. Open ports %d to %d "
            "between the hosts, or correct --host, and run this command again",
            join->token.address, port, host->address, host->port,
            host->port + MANAGED_JOIN_PORT);
    if (port != 0)
        (void)fprintf(
            stderr,
            "Warning: %s cannot reach the %s port %d of %s. Open ports %d to "
            "%d between the hosts.\n",
            join->token.address, port == host->port ? "client" : "join", port,
            host->address, host->port, host->port + MANAGED_JOIN_PORT);
    return 0;
}

/* The checks come before the CAs are stored and the learner is added. After a
 * failure, the claim lets this host use the token again. */
static int accept_grant(struct join *join, const struct buf *ca,
                        struct errmsg *msg)
{
    const struct site *site = &join->site;
    struct managed_grant grant = {0};
    int err = redeem_token(join, ca, &grant, msg);

    if (err == 0)
        err = report_closed_port(join, grant.closed_port, msg);
    if (err == 0)
        err = ports_check_member("client", join->token.address,
                                 join->token.port, msg);
    if (err == 0) {
        copy_settings(&grant.settings, join->token.address, &join->new);
        err = preflight_check(site, &join->new, &grant.settings, false, msg);
    }
    if (err == 0)
        err = site_enter(site, msg);
    if (err == 0)
        err = pki_write(site->dir, "ca", &grant.ca, msg);
    if (err == 0)
        err = pki_write(site->dir, "peer-ca", &grant.peer_ca, msg);
    join->new.host.lifetime_s = grant.lifetime_s;
    if (err == 0)
        err = managed_host_write(site->dir, &join->new.host, msg);
    site_leave();
    managed_grant_close(&grant);
    return err;
}

static int begin_join(struct join *join, struct errmsg *msg)
{
    struct site *site = &join->site;
    struct managed_host *host = &join->new.host;
    bool had_dir = file_exists(site->dir);
    char source[MANAGED_ADDRESS_SIZE];
    struct buf ca = {0};
    int err = site_check_unused(site, msg);

    memcpy(host->name, join->token.name, sizeof(host->name));
    if (err == 0)
        err = managed_fetch_ca(&join->token, &ca, source, msg);
    if (err == 0 && !join->new.has_address) {
        memcpy(host->address, source, sizeof(host->address));
        if (managed_check_address(source, msg) < 0)
            err = err_wrap(msg, ERR_INVALID,
                           "pass this host's address as --host");
    }
    if (err == 0)
        err = new_host_check_ports(host, msg);
    if (err == 0)
        err = site_create(site, msg);
    if (err == 0 && site->lock_fd < 0)
        err = site_lock(site, msg);
    if (err == 0)
        err = accept_grant(join, &ca, msg);
    if (err == ERR_PERMISSION_DENIED && !had_dir)
        (void)file_remove_tree(site->dir, NULL);
    buf_close(&ca);
    return err;
}

/* Takes over the host.json of an earlier command. Sets `ca` to its ca.pem. */
static int read_earlier_join(struct join *join, struct buf *ca,
                             struct errmsg *msg)
{
    const struct site *site = &join->site;
    struct managed_host *host = &join->new.host;
    char fingerprint[MANAGED_HEX_SIZE];
    struct managed_host saved = {0};
    int err = site_enter(site, msg);

    if (err == 0)
        err = managed_host_read(site->dir, &saved, msg);
    if (err == 0)
        err = managed_file_read(site->dir, "ca.pem", ca, msg);
    site_leave();
    if (err < 0)
        return err;
    managed_digest(bytes_of(ca->data, ca->len), fingerprint);
    if (strcmp(saved.name, join->token.name) != 0 ||
        strcmp(fingerprint, join->token.fingerprint) != 0)
        err = err_set(msg, ERR_EXISTS,
                      "this host is set up as %s, but the token is for another "
                      "name or cluster",
                      saved.name);
    else if (saved.identity[0] != '\0' && join->new.has_address &&
             (strcmp(saved.address, host->address) != 0 ||
              saved.port != host->port))
        err = err_set(msg, ERR_EXISTS,
                      "this host is set up with --host %s --port %d",
                      saved.address, saved.port);
    if (err < 0)
        return site_advise_reset(site, msg);
    /* Until the cluster has added the member, its address can be corrected. */
    if (saved.identity[0] == '\0' && join->new.has_address) {
        memcpy(saved.address, host->address, sizeof(saved.address));
        saved.port = host->port;
    }
    *host = saved;
    return 0;
}

static int resume_join(struct join *join, struct errmsg *msg)
{
    const struct site *site = &join->site;
    bool has_settings = settings_are_saved(site);
    struct buf ca = {0};
    int err = read_earlier_join(join, &ca, msg);

    if (err == 0)
        err = has_settings ? settings_check_same(site, &join->new, msg)
                           : settings_check_unused(site, msg);
    if (err == 0)
        err = has_settings ? ports_check_member("client", join->token.address,
                                                join->token.port, msg)
                           : accept_grant(join, &ca, msg);
    buf_close(&ca);
    return err;
}

static int join_cluster(struct join *join, struct errmsg *msg)
{
    struct site *site = &join->site;
    int err = file_exists(site->dir) ? site_lock(site, msg) : 0;

    (void)fprintf(stderr, "Contacting the join port %d of %s.\n",
                  join->token.port + MANAGED_JOIN_PORT, join->token.address);
    if (err == 0)
        err = managed_file_exists(site->dir, MANAGED_HOST)
                  ? resume_join(join, msg)
                  : begin_join(join, msg);
    if (err == 0)
        err = site_enter(site, msg);
    if (err < 0)
        return err;
    (void)fprintf(stderr, "Adding %s to the cluster.\n", join->new.host.name);
    err = join_enter_cluster(join, msg);
    site_leave();
    if (err == 0)
        err = settings_save(site, &join->new, msg);
    return err < 0 ? err : service_start_member(site, &join->new, msg);
}

static int cluster_join_run(const struct invocation *call)
{
    const struct join_options *options = call->options;
    struct errmsg msg = {""};
    struct join join = {0};
    int err;

    if (new_host_read(&join.new, &options->host, &msg) < 0 ||
        server_flags_read(&options->site.server_flags, &join.new.given, &msg) <
            0) {
        new_host_close(&join.new);
        return tool_misuse(msg.text);
    }
    err = site_open(&join.site, &options->site, &msg);
    /* Load the gRPC library first, so that its absence is reported before the
     * single-use token is redeemed. */
    if (err == 0)
        err = client_load_library(&msg);
    if (err == 0)
        err = read_token(call->n_args > 0 ? call->args[0] : NULL, options,
                         &join.token, &msg);
    if (err == 0)
        err = join_cluster(&join, &msg);
    site_close(&join.site);
    new_host_close(&join.new);
    return err < 0 ? tool_fail(&msg) : EXIT_OK;
}

static const struct flag cluster_join_flags[] = {
    NEW_HOST_FLAGS(join_options, host),
    {"token-file", FLAG_IN(join_options, token_file), "FILE", NULL,
     "File that holds the token."},
    SITE_FLAG(join_options, site),
    SERVER_FLAGS(join_options, site.server_flags),
    FLAGS_END,
};

static const char cluster_join_help[] =
    "Gets the CAs, creates the certificates and the settings, and starts the\n"
    "member as a learner, which becomes a voter once it has caught up. "
    "Without\n"
    "a token or --token-file, it reads the token from standard input. If the\n"
    "command is interrupted, run it again.\n"
    "It copies the cluster-wide settings of the inviting member, but no "
    "secrets\n"
    "or files. The server's flags override them, or add this host's own.";

const struct command cluster_join_command = {
    .name = "cluster join",
    .args = "[<token>]",
    .max_args = 1,
    .brief = "set up this host as a further member",
    .help = cluster_join_help,
    .flags = cluster_join_flags,
    .options_size = sizeof(struct join_options),
    .has_secret_args = true,
    .run = cluster_join_run,
};
