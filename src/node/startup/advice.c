/* Appends advice on how to save the member's data to the error of a failed
 * startup. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/data_dir.h"

#include <string.h>

/* Shortens the text in `msg` if the advice would not fit otherwise. */
static void append_remedy(struct errmsg *msg, const char *advice)
{
    int room = (int)(sizeof(msg->text) - strlen(advice) - sizeof(". "));

    (void)err_set(msg, ERR_CORRUPT, "%.*s. %s", room, msg->text, advice);
}

/* The store has entries that the WAL lacks, and chorad has never written to that WAL. */
static bool may_be_rolled_back(const struct boot *boot)
{
    const char *data_dir = boot->startup->config->data_dir;

    return boot->log.hard_state.term > 0 && !boot->log.has_mark &&
           startup_is(&boot->facts, WAL_DAMAGED) &&
           file_exists(data_path(data_dir, DATA_ETCD_DB).text);
}

void boot_advise(struct boot *boot, int err, struct errmsg *msg)
{
    static const char salvage[] =
        "If no other member has the data, save the database with `chorad "
        "snapshot restore --skip-hash-check DATA_DIR --data-dir NEW_DIR`";
    static const char backup[] =
        "If these files were copied from a running member, back up with "
        "`etcdctl snapshot save` or --backup-url instead";
    static const char rollback[] =
        "If the whole cluster was rolled back to etcd's files, move " DATA_STORE
        " out of the directory instead, and chorad imports them again";
    const struct startup_facts *facts = &boot->facts;
    /* A store that has opened and has applied entries may be intact, even if it
     * cannot be used with this WAL. */
    bool store_opens = boot->startup->domain->auth != NULL && boot->applied > 0;

    if (err == ERR_IO && store_opens)
        append_remedy(msg, salvage);
    if (err < 0 || boot->cause.text[0] == '\0' ||
        startup_is(facts, WAL_FOREIGN))
        return;
    if (may_be_rolled_back(boot))
        append_remedy(&boot->cause, rollback);
    else if (store_opens || startup_is(facts, WAL_DAMAGED))
        append_remedy(&boot->cause, salvage);
    else if (startup_is(facts, STORE_UNUSABLE))
        append_remedy(&boot->cause, backup);
}
