/* Implements "chorad defrag", which defragments the store of a stopped
 * member. */
#include "cmd/defrag.h"
#include "cmd/offline.h"

#include "chorad/base/log.h"
#include "chorad/base/size.h"
#include "chorad/data_dir.h"

#include <stdlib.h>

struct defrag_options {
    struct data_dirs dirs;
    bool progress;
};

static int defrag_run(const struct invocation *call)
{
    const struct defrag_options *options = call->options;
    struct errmsg msg = {""};
    struct place place;
    int err = place_open_existing(&place, &options->dirs, &msg);

    if (err == 0)
        err = data_layout_check_store_file(place.data_dir, &msg);
    if (err == 0) {
        char *before = size_text(store_size(place.store).file);
        char *after;

        /* store_defrag logs its start and its end at the info level. */
        if (options->progress)
            log_set_level(LOG_INFO);
        err = store_defrag(place.store, &msg);
        after = size_text(store_size(place.store).file);
        if (err == 0)
            (void)printf("%s: %s before, %s now\n", place.kv_dir, before,
                         after);
        free(before);
        free(after);
    }
    place_close(&place);
    return err == 0 ? EXIT_OK : tool_fail(&msg);
}

static const struct flag defrag_flags[] = {
    DATA_DIR_FLAGS(defrag_options, dirs),
    ETCDUTL_FORMAT_FLAG,
    ETCDUTL_TIMEOUT_FLAG,
    PROGRESS_FLAG(defrag_options, progress),
    FLAGS_END,
};

static const char defrag_help[] =
    "The member must be stopped. To defragment a running member, use\n"
    "etcdctl defrag.";

const struct command defrag_command = {
    .name = "defrag",
    .args = "",
    .brief = "return the store's free space to the file system",
    .help = defrag_help,
    .flags = defrag_flags,
    .options_size = sizeof(struct defrag_options),
    .run = defrag_run,
};
