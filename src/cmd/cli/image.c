/* Runs a command that works on a data directory in the container image. */
#include "cmd/image.h"

#include "chorad/base/file.h"
#include "server/image.h"

#include <stdlib.h>
#include <unistd.h>

void image_return_data_or_warn(const char *data_dir, const char *wal_dir,
                               const char *existing)
{
    struct errmsg msg = {""};

    if (image_return_data(data_dir, wal_dir, existing, &msg) < 0)
        (void)fprintf(stderr,
                      "Warning: some files still belong to root: %s\n"
                      "Give them to the member's user with chown before you "
                      "start the member.\n",
                      msg.text);
}

int image_run_command(int (*run)(const struct invocation *call),
                      const struct invocation *call, struct data_dirs *dirs)
{
    char *data_dir;
    char *wal_dir;
    char *existing;
    int status;

    if (!config_in_image(environ) || dirs == NULL || dirs->data_dir == NULL)
        return run(call);
    data_dir = config_image_path(dirs->data_dir);
    wal_dir = dirs->wal_dir != NULL ? config_image_path(dirs->wal_dir) : NULL;
    existing = file_nearest_existing(data_dir);
    *dirs = (struct data_dirs){data_dir, wal_dir};
    status = run(call);
    *dirs = (struct data_dirs){0};
    if (status == EXIT_OK)
        image_return_data_or_warn(data_dir, wal_dir, existing);
    free(existing);
    free(data_dir);
    free(wal_dir);
    return status;
}
