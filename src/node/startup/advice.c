/* Appends advice on how to save the member's data to the error of a failed
 * startup. */
#include "internal.h"

#include <string.h>

/* Shortens the text in `msg` if the advice would not fit otherwise. */
static void append_remedy(struct errmsg *msg, const char *advice)
{
    int room = (int)(sizeof(msg->text) - strlen(advice) - sizeof(". "));

    (void)err_set(msg, ERR_CORRUPT, "%.*s. %s", room, msg->text, advice);
}

void boot_advise(struct boot *boot, int err, struct errmsg *msg)
{
    static const char salvage[] =
        "If no other member has the data, save the database with `chorad "
        "snapshot restore --skip-hash-check DATA_DIR --data-dir NEW_DIR`";
    static const char backup[] =
        "If these files were copied from a running member, back up with "
        "`etcdctl snapshot save` or --backup-url instead";
    const struct startup_facts *facts = &boot->facts;
    /* A store that has opened and has applied entries may be intact, even if it
     * cannot be used with this WAL. */
    bool store_opens = boot->startup->domain->auth != NULL && boot->applied > 0;

    if (err == ERR_IO && store_opens)
        append_remedy(msg, salvage);
    if (err < 0 || boot->cause.text[0] == '\0' ||
        startup_is(facts, WAL_FOREIGN))
        return;
    if (store_opens || startup_is(facts, WAL_DAMAGED))
        append_remedy(&boot->cause, salvage);
    else if (startup_is(facts, STORE_UNUSABLE))
        append_remedy(&boot->cause, backup);
}
