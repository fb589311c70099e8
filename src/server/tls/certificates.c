/* Loads client or peer certificates, monitors their expiry, and reloads them
 * when their files change. */
#include "certificates.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/metrics.h"
#include "chorad/data_dir.h"
#include "server/checks/host_metrics.h"

#include <stdlib.h>
#include <string.h>

#define POLL_MS 5000
/* RECHECK_MS plus POLL_MS stays well below the minute that
 * --tls-recheck-connections promises. */
#define RECHECK_MS 30000
#define DAY_S ((int64_t)24 * 3600)

/* How close a file's certificate is to its expiry. */
enum nearness { FAR, WITHIN_30_DAYS, WITHIN_7_DAYS, OVER };

struct expiry {
    struct certificates *certificates;
    enum tls_file file;
    const char *flag;
    const char *path;
    enum nearness logged;
};

#define EXPIRIES 4

struct certificates {
    const struct certificates_kind *kind;
    const struct config *config;
    const struct url_list *listen_urls;
    struct tls_settings settings;
    struct tls *tls;
    char *auto_dir; /* the --auto-tls directory, or NULL */
    char *auto_cert;
    char *auto_key;
    int64_t auto_made_s;
    struct expiry expiries[EXPIRIES];
    struct metric *restart_fails;
    struct metric *problem;
    bool are_broken; /* the files cannot be loaded */
    uv_timer_t timer;
    uv_work_t work;
    bool busy;
    bool again; /* a check was requested while one was running */
    bool over;
};

/* ---- settings ------------------------------------------------------------- */

static struct tls_list list_of(const struct config_strs *strs)
{
    return (struct tls_list){strs->items, strs->n};
}

static struct tls_settings settings_of(const struct config *c,
                                       const struct config_tls *tls)
{
    return (struct tls_settings){
        .cert_file = tls->cert_file,
        .key_file = tls->key_file,
        .client_cert_file = tls->client_cert_file,
        .client_key_file = tls->client_key_file,
        .trusted_ca_file = tls->trusted_ca_file,
        .crl_file = tls->crl_file,
        .client_cert_auth = tls->client_cert_auth,
        .skip_client_san_verify = tls->skip_client_san_verify,
        .allowed_cns = list_of(&tls->allowed_cns),
        .allowed_hostnames = list_of(&tls->allowed_hostnames),
        .cipher_suites = list_of(&c->cipher_suites),
        .min_version = c->tls_min_version,
        .max_version = c->tls_max_version,
        .recheck_ms = c->tls_recheck_connections ? RECHECK_MS : 0,
    };
}

static bool has_certificate(const struct config_tls *tls)
{
    return tls->cert_file[0] != '\0' || tls->key_file[0] != '\0';
}

/* ---- --auto-tls ----------------------------------------------------------- */

/* Refuses the settings that verify the remote certificate. etcd silently
 * ignores them with auto TLS, although a user who sets them expects
 * verification. */
static int check_auto(const struct certificates_kind *kind,
                      const struct config_tls *tls, struct errmsg *msg)
{
    if (!tls->client_cert_auth && tls->trusted_ca_file[0] == '\0' &&
        tls->crl_file[0] == '\0' && tls->allowed_cns.n == 0 &&
        tls->allowed_hostnames.n == 0)
        return 0;
    return err_set(msg, ERR_INVALID, "%s", kind->auto_checks_none);
}

static void add_url_hosts(struct tls_list *hosts, const struct url_list *urls)
{
    for (size_t i = 0; i < urls->n; i++)
        if (!url_is_unix(&urls->items[i]))
            hosts->items[hosts->n++] = urls->items[i].host;
}

static int make_auto(struct certificates *s, struct errmsg *msg)
{
    const struct url_list *http_urls = &s->config->listen_client_http_urls;
    size_t most = s->listen_urls->n + http_urls->n;
    struct tls_list hosts = {mem_zalloc((most + 1) * sizeof(char *)), 0};
    int err;

    add_url_hosts(&hosts, s->listen_urls);
    if (s->kind->covers_http_urls)
        add_url_hosts(&hosts, http_urls);
    s->auto_made_s = clock_wall_s();
    err = tls_make_auto(s->auto_dir, &hosts,
                        s->config->self_signed_cert_validity_years,
                        s->auto_made_s, msg);
    free(hosts.items);
    return err;
}

static int open_auto(struct certificates *s, const struct config_tls *tls,
                     struct errmsg *msg)
{
    int err = check_auto(s->kind, tls, msg);

    if (err < 0)
        return err;
    s->auto_dir = mem_printf("%s/" DATA_FIXTURES "/%s", s->config->data_dir,
                             s->kind->folder);
    s->auto_cert = mem_printf("%s/cert.pem", s->auto_dir);
    s->auto_key = mem_printf("%s/key.pem", s->auto_dir);
    s->settings.cert_file = s->auto_cert;
    s->settings.key_file = s->auto_key;
    return make_auto(s, msg);
}

/* ---- expiry ---- */

static double certificate_seconds_left(void *arg)
{
    const struct expiry *e = arg;

    return (double)(tls_expires_s(e->certificates->tls, e->file) -
                    clock_wall_s());
}

static double certificate_lifetime(void *arg)
{
    const struct expiry *e = arg;

    return (double)tls_lifetime_s(e->certificates->tls, e->file);
}

static enum nearness nearness_of(int64_t left_s)
{
    if (left_s < 0)
        return OVER;
    if (left_s < 7 * DAY_S)
        return WITHIN_7_DAYS;
    return left_s < 30 * DAY_S ? WITHIN_30_DAYS : FAR;
}

/* Logs when the file's `nearness` has increased since the previous call. */
static void warn_of_expiry(struct expiry *e)
{
    int64_t at_s = tls_expires_s(e->certificates->tls, e->file);
    int64_t left_s = at_s - clock_wall_s();
    enum nearness near = at_s != 0 ? nearness_of(left_s) : FAR;
    char buffer[UTC_TEXT_SIZE];

    if (near > e->logged) {
        const char *text = utc_format(buffer, at_s);

        if (near == OVER)
            log_error("certificate has expired", LOG_STR("flag", e->flag),
                      LOG_STR("file", e->path), LOG_STR("not-after", text));
        else
            log_warn("certificate expires soon", LOG_STR("flag", e->flag),
                     LOG_STR("file", e->path), LOG_STR("not-after", text),
                     LOG_I64("days-left", left_s / DAY_S));
    }
    e->logged = near;
}

static void warn_of_expiries(struct certificates *s)
{
    for (size_t i = 0; i < EXPIRIES; i++)
        if (s->expiries[i].path[0] != '\0')
            warn_of_expiry(&s->expiries[i]);
}

static void open_expiries(struct certificates *s)
{
    const struct certificates_kind *kind = s->kind;
    const struct tls_settings *settings = &s->settings;
    const struct expiry all[EXPIRIES] = {
        {s, TLS_CERT, kind->cert_flag, settings->cert_file, FAR},
        {s, TLS_CLIENT_CERT, kind->client_cert_flag, settings->client_cert_file,
         FAR},
        {s, TLS_CA, kind->ca_flag, settings->trusted_ca_file, FAR},
        {s, TLS_CRL, kind->crl_flag, settings->crl_file, FAR},
    };

    for (size_t i = 0; i < EXPIRIES; i++) {
        struct expiry *e = &s->expiries[i];
        struct metric_label labels[] = {{"file", all[i].path},
                                        {"flag", all[i].flag}};

        *e = all[i];
        if (e->path[0] != '\0')
            metric_read(METRIC_GAUGE, "chorad_tls_certificate_expiry_seconds",
                        "Seconds until the first certificate in a file "
                        "expires, or a CRL is due for renewal.",
                        labels, 2,
                        (struct metric_source){certificate_seconds_left, e});
        if (e->path[0] != '\0' && e->file != TLS_CRL)
            metric_read(METRIC_GAUGE, "chorad_tls_certificate_lifetime_seconds",
                        "Length of the validity period of the certificate in "
                        "a file that expires first.",
                        labels, 2,
                        (struct metric_source){certificate_lifetime, e});
    }
    warn_of_expiries(s);
}

/* ---- trust ---- */

/* "chorad cluster rotate-ca" and the doctor take the stage of a rotation from these. */
static void export_ca_id(struct certificates *s, const char *role, uint32_t id)
{
    const struct metric_label labels[] = {{"flag", s->kind->ca_flag},
                                          {"role", role}};

    metric_set(metric_gauge(
                   "chorad_managed_ca_id",
                   "First 32 bits of the key identifier of a CA in use, or 0.",
                   labels, 2),
               id);
}

static void export_trust_file(struct certificates *s, enum tls_file file,
                              const char *flag)
{
    const struct metric_label label = {"flag", flag};
    struct tls_trust trust = tls_trust_of(s->tls, file);

    metric_set(
        metric_gauge("chorad_tls_trust_entries",
                     "CAs in a CA file, or revoked certificates in a CRL file.",
                     &label, 1),
        trust.entries);
    metric_set(metric_gauge("chorad_tls_trust_digest",
                            "Equal on members that trust the same CAs, or "
                            "revoke the same certificates; 0 for none.",
                            &label, 1),
               trust.digest);
}

static void export_trust(struct certificates *s)
{
    const struct tls_ca_ids cas = tls_loaded_cas(s->tls);

    export_trust_file(s, TLS_CA, s->kind->ca_flag);
    export_trust_file(s, TLS_CRL, s->kind->crl_flag);
    if (s->config->cluster_dir[0] == '\0')
        return;
    export_ca_id(s, "signer", cas.signer);
    export_ca_id(s, "next", cas.next);
    export_ca_id(s, "previous", cas.previous);
}

/* ---- startup ---- */

static char *cipher_suites_text(const struct config_strs *suites)
{
    struct buf out = {0};

    buf_append(&out, "[", 1);
    for (size_t i = 0; i < suites->n; i++)
        buf_printf(&out, "%s%s", i > 0 ? "," : "", suites->items[i]);
    buf_append(&out, "]", 2);
    return (char *)out.data;
}

static void log_start(const struct certificates *s)
{
    char *info = tls_settings_text(&s->settings);
    char *suites = cipher_suites_text(&s->config->cipher_suites);

    log_info(s->kind->starting, LOG_STR("tls-info", info),
             LOG_STR("cipher-suites", suites));
    free(info);
    free(suites);
}

int certificates_prepare(const struct certificates_kind *kind,
                         const struct config *config,
                         const struct config_tls *tls,
                         const struct url_list *listen_urls,
                         struct certificates **out, struct errmsg *msg)
{
    struct certificates *s = mem_zalloc(sizeof(*s));
    int err = 0;

    *out = s;
    s->kind = kind;
    s->config = config;
    s->listen_urls = listen_urls;
    s->settings = settings_of(config, tls);
    if (tls->auto_tls && has_certificate(tls))
        log_warn(kind->ignoring_auto);
    else if (tls->auto_tls)
        err = open_auto(s, tls, msg);
    return err;
}

struct tls_settings *certificates_settings(struct certificates *s)
{
    return &s->settings;
}

bool certificates_are_auto(const struct certificates *s)
{
    return s->auto_dir != NULL;
}

int certificates_open(struct certificates *s, struct errmsg *msg)
{
    int err = tls_open(&s->settings, clock_wall_s(), &s->tls, msg);

    if (err < 0)
        return err;
    log_start(s);
    open_expiries(s);
    export_trust(s);
    s->restart_fails = host_metrics_restart_gauge(s->kind->cert_flag);
    return 0;
}

struct tls *certificates_tls(struct certificates *s)
{
    return s != NULL ? s->tls : NULL;
}

void certificates_close(struct certificates *s)
{
    if (s == NULL)
        return;
    for (size_t i = 0; i < EXPIRIES; i++)
        metric_forget(&s->expiries[i]);
    if (s->tls != NULL)
        tls_close(s->tls);
    free(s->auto_dir);
    free(s->auto_cert);
    free(s->auto_key);
    free(s);
}

/* ---- reloading ---- */

static bool can_load_files(const struct certificates *s, struct errmsg *msg)
{
    struct tls *tls;

    if (tls_open(&s->settings, clock_wall_s(), &tls, msg) < 0)
        return false;
    tls_close(tls);
    return true;
}

/* Runs on a libuv worker, because reading and validating the files blocks. */
static void inspect_files(uv_work_t *work)
{
    struct certificates *s = work->data;
    struct errmsg msg = {""};
    bool changed = false;
    int err = 0;

    if (s->auto_dir != NULL && clock_wall_s() - s->auto_made_s >= DAY_S)
        err = make_auto(s, &msg);
    if (err < 0)
        log_error(s->kind->not_renewed, LOG_STR("error", msg.text));
    err = tls_reload(s->tls, clock_wall_s(), &changed, &msg);
    if (err < 0)
        log_error("failed to reload certificates; the previous certificates "
                  "remain in use",
                  LOG_STR("error", msg.text));
    /* tls_reload reports unusable files only once, so a later success does not
     * show that they have been fixed. */
    s->are_broken = err < 0 || (s->are_broken && !can_load_files(s, &msg));
    host_metrics_describe(&s->problem, s->kind->cert_flag,
                          s->are_broken ? msg.text : NULL);
    metric_set(s->restart_fails, s->are_broken);
    export_trust(s);
    if (changed)
        log_info(s->kind->reloaded);
    warn_of_expiries(s);
}

static void on_polled(uv_work_t *work, int status)
{
    struct certificates *s = work->data;

    (void)status;
    s->busy = false;
    if (s->again && !s->over)
        certificates_poll(s);
}

void certificates_poll(struct certificates *s)
{
    if (s == NULL)
        return;
    s->again = s->busy;
    if (s->busy)
        return;
    s->busy = true;
    s->work.data = s;
    CHECK(uv_queue_work(s->timer.loop, &s->work, inspect_files, on_polled) ==
          0);
}

static void on_poll(uv_timer_t *timer)
{
    struct certificates *s = timer->data;

    if (!s->busy)
        certificates_poll(s);
}

void certificates_watch(struct certificates *s, uv_loop_t *loop)
{
    if (s == NULL)
        return;
    CHECK(uv_timer_init(loop, &s->timer) == 0);
    s->timer.data = s;
    CHECK(uv_timer_start(&s->timer, on_poll, POLL_MS, POLL_MS) == 0);
}

void certificates_unwatch(struct certificates *s)
{
    if (s == NULL)
        return;
    s->over = true;
    uv_close((uv_handle_t *)&s->timer, NULL);
}
