/* Composes etcdctl.env, the script that sets etcdctl's variables to the files beside it. Pure.
 *
 * The folder is copied, so the script must find it. Only some shells tell a script its own path.
 * The others keep it open at a descriptor from 10 on, which Linux lists in /proc. The last
 * candidates are the current directory and the folder's first place. A candidate counts only if
 * it has this script's ID and is not beside another user's name. The ID covers the user, the
 * endpoints and the certificate's CA and date. A backslash keeps aliases from a command.
 *
 * If the script fails, etcdctl gets an endpoint that cannot exist instead of its default one.
 *
 * The script survives an editor or a transfer of Windows. Every line ends in a comment, which
 * takes a carriage return. A byte order mark turns the first line into an unknown command, whose
 * failure that line ignores. */
#include "internal.h"

#include "chorad/base/crc32c.h"
#include "chorad/base/quote.h"

#include <inttypes.h>
#include <string.h>

/* Copies its input without a byte order mark, blanks at the ends of lines and empty lines. */
static const char read_function[] =
    "chorad_app_read() {\n"
    "    LC_ALL=C \\sed \"1s/^$(printf '\\357\\273\\277')//; "
    "s/^[[:space:]]*//; s/[[:space:]]*\\$//; /./!d\"\n"
    "}\n";

/* The link of a Kubernetes secret leads into a directory named ..DATE, which an update removes. */
static const char find_functions[] =
    "chorad_app_try() {\n"
    "    [ -f \"$1\" ] && \\head -c 512 <\"$1\" | \\grep -a \"$chorad_app_id\" "
    ">/dev/null || return 1\n"
    "    for file in \"$1\" \"$(readlink -f -- \"$1\")\"; do\n"
    "        dir=$(dirname -- \"$file\")\n"
    "        case ${dir##*/} in ..?*) dir=${dir%/*} ;; esac\n"
    "        if [ -e \"$dir/user\" ]; then\n"
    "            [ \"$(chorad_app_read <\"$dir/user\")\" = "
    "\"$(printf '%s\\n' \"$chorad_app_user\" | chorad_app_read)\" ]\n"
    "        else\n"
    "            [ -e \"$dir/endpoints\" ]\n"
    "        fi && CDPATH='' \\cd -- \"$dir\" >/dev/null && pwd && return\n"
    "    done\n"
    "    return 1\n"
    "}\n"
    "chorad_app_find() {\n"
    "    if [ -n \"${ZSH_VERSION-}\" ]; then\n"
    "        eval 'chorad_app_try \"${(%):-%x}\"' && return\n"
    "    else\n"
    "        chorad_app_try \"${BASH_SOURCE-}\" && return\n"
    "        set +f\n"
    "        for open in \"/proc/$chorad_app_pid/fd/\"??*; do\n"
    "            chorad_app_try \"$open\" && return\n"
    "        done\n"
    "    fi\n"
    "    chorad_app_try ./etcdctl.env || chorad_app_try "
    "\"$chorad_app_first/etcdctl.env\"\n"
    "}\n";

/* In a subshell, $$ is the parent, which does not have the script open. */
static const char load_start[] =
    "chorad_app_load() {\n"
    "    export ETCDCTL_ENDPOINTS=unix:///dev/null/etcdctl.env-has-failed\n"
    "    unset ETCDCTL_DISCOVERY_SRV ETCDCTL_DISCOVERY_SRV_NAME\n"
    "    unset ETCDCTL_CACERT ETCDCTL_CERT ETCDCTL_KEY ETCDCTL_USER "
    "ETCDCTL_PASSWORD ETCDCTL_AUTH_JWT_TOKEN\n"
    "    chorad_app_pid=$$\n"
    "    if [ -r /proc/self/stat ]; then\n"
    "        IFS=' ' read -r chorad_app_pid chorad_app </proc/self/stat\n"
    "    fi\n"
    "    if ! chorad_app=$(chorad_app_find 2>/dev/null); then\n"
    "        echo 'etcdctl.env: cannot find the folder of this script. "
    "Copy the whole folder, cd to it, and run: . "
    "./etcdctl.env' >&2\n"
    "        return 1\n"
    "    fi\n"
    "    for chorad_app_file; do\n"
    "        if [ ! -r \"$chorad_app/$chorad_app_file\" ] || [ ! -s "
    "\"$chorad_app/$chorad_app_file\" ]; then\n"
    "            printf 'etcdctl.env: %s is missing, empty or unreadable. Copy "
    "the whole folder, and give it to this user.\\n' "
    "\"$chorad_app/$chorad_app_file\" >&2\n"
    "            return 1\n"
    "        fi\n"
    "    done\n"
    "    export ETCDCTL_ENDPOINTS=\"$(chorad_app_read "
    "<\"$chorad_app/endpoints\")\"\n";

/* The password may be kept elsewhere, and be set after the script. */
static const char load_password[] =
    "    export ETCDCTL_USER=\"$chorad_app_user\"\n"
    "    if [ -r \"$chorad_app/password\" ]; then\n"
    "        export ETCDCTL_PASSWORD=\"$(chorad_app_read "
    "<\"$chorad_app/password\")\"\n"
    "    else\n"
    "        printf 'etcdctl.env: %s is missing or unreadable. Add that file, "
    "or set ETCDCTL_PASSWORD.\\n' \"$chorad_app/password\" >&2\n"
    "    fi\n";

static const char end_function[] =
    "chorad_app_end() {\n"
    "    unset chorad_app chorad_app_id chorad_app_user chorad_app_first "
    "chorad_app_pid "
    "chorad_app_file\n"
    "    unset -f chorad_app_read chorad_app_try chorad_app_find "
    "chorad_app_load chorad_app_end\n"
    "    return \"$1\"\n"
    "}\n";

static void append_with_comments(struct buf *out, const struct buf *lines)
{
    for (size_t i = 0; i < lines->len; i++) {
        if (lines->data[i] == '\n')
            buf_printf(out, " #");
        buf_append(out, &lines->data[i], 1);
    }
}

static uint32_t checksum_of_text(const char *text)
{
    return crc32c(0, text, strlen(text));
}

void app_compose_script(struct buf *out, const struct app_script *script)
{
    struct buf text = {0};

    buf_printf(&text,
               ": 2>/dev/null || : # Load this into a shell with: . "
               "FOLDER/etcdctl.env\n"
               "# The line above and the final # signs allow a byte order "
               "mark and CRLF.\n"
               "chorad_app_id=%08" PRIx32 "%08" PRIx32 "\nchorad_app_user=",
               checksum_of_text(script->user),
               checksum_of_text(script->origin));
    quote_shell_word(&text, bytes_of_string(script->user));
    buf_printf(&text, "\nchorad_app_first=");
    quote_shell_word(&text, bytes_of_string(script->dir));
    buf_printf(&text, "\n%s%s%s", read_function, find_functions, load_start);
    if (script->has_ca)
        buf_printf(&text, "    export ETCDCTL_CACERT=\"$chorad_app/ca.pem\"\n");
    if (script->has_certificate)
        buf_printf(&text,
                   "    export ETCDCTL_CERT=\"$chorad_app/client.pem\"\n"
                   "    export ETCDCTL_KEY=\"$chorad_app/client.key\"\n");
    buf_printf(&text,
               "%s}\n%sif chorad_app_load endpoints%s%s; then chorad_app_end "
               "0; else chorad_app_end 1; fi\n",
               script->has_password ? load_password : "", end_function,
               script->has_ca ? " ca.pem" : "",
               script->has_certificate ? " client.pem client.key" : "");
    append_with_comments(out, &text);
    buf_close(&text);
}
