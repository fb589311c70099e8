/* Opens the backup location that a host's settings name. */
#include "server/host.h"

#include "chorad/objstore.h"

#define STORE_RETRY_MS 2000
#define STORE_STALL_MS 8000

int host_backup_open(const struct config_backup *backup, struct objstore **out,
                     struct errmsg *msg)
{
    const struct objstore_options options = {
        .endpoint = backup->s3_endpoint,
        .region = backup->s3_region,
        .ca_file = backup->s3_ca_file,
        .credentials_file = backup->s3_credentials_file,
        .instance_role = backup->s3_instance_role,
        .unconditional_writes = backup->s3_unconditional_writes,
        .retry_ms = STORE_RETRY_MS,
        .stall_ms = STORE_STALL_MS};

    return objstore_open(out, backup->url, &options, msg);
}
