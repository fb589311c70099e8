/* Runs a command in the container image. It resolves directories as the server
 * does, and passes files that root has created to the data's owner. */
#include "internal.h"

#include "chorad/base/file.h"
#include "cmd/restore.h"
#include "cmd/restore_commands.h"
#include "server/image.h"

#include <stdlib.h>

int tool_run_in_image(const struct command *command, struct options options)
{
    struct errmsg msg = {""};
    struct restore_request request;
    char *given;
    char *data_dir;
    char *wal_dir;
    char *existing;
    int status;

    /* "snapshot restore" and "backup restore", which have F_MEMBER, use a
     * default if --data-dir is missing. If they act for a member, they do all of this
     * themselves. */
    if ((command->flags & F_MEMBER) != 0 ? restore_find_member(&options) != NULL
                                         : options.data_dir == NULL)
        return command->run(&options);
    request = restore_request_of(&options, NULL);
    given = (command->flags & F_MEMBER) != 0 ? restore_data_dir(&request)
                                             : mem_strdup(options.data_dir);
    options.data_dir = data_dir = config_image_path(given);
    options.wal_dir = wal_dir =
        options.wal_dir != NULL ? config_image_path(options.wal_dir) : NULL;
    existing = file_nearest_existing(data_dir);
    status = command->run(&options);
    if (status == EXIT_OK &&
        image_return_data(data_dir, wal_dir, existing, &msg) < 0)
        (void)fprintf(stderr, "Warning: some files still belong to root: %s\n",
                      msg.text);
    free(existing);
    free(given);
    free(data_dir);
    free(wal_dir);
    return status;
}
