/* Defines the defaults that several modules use. The configuration's other defaults are
 * in server/config. */
#ifndef CHORAD_BASE_DEFAULTS_H
#define CHORAD_BASE_DEFAULTS_H

#include "chorad/base/units.h"

#define DEFAULT_QUOTA_BYTES (INT64_C(2) << 30)
#define DEFAULT_FLUSH_OPS 10000
#define DEFAULT_COMPACT_BATCH 1000
#define DEFAULT_COMPACT_PAUSE_NS (10 * (int64_t)NS_PER_MS)
#define DEFAULT_PEER_TIMEOUT_MS 5000 /* also the minimum, as in etcd */
#define DEFAULT_PEER_URL "http://localhost:2380"
#define DEFAULT_CLIENT_URL "http://localhost:2379"
#define DEFAULT_INITIAL_CLUSTER "default=" DEFAULT_PEER_URL
#define DEFAULT_BACKUP_RETENTION "168h"
#define DEFAULT_SETTINGS_FILE "/etc/default/chorad"
/* The data directory that the systemd unit sets. */
#define DEFAULT_SERVICE_DATA_DIR "/var/lib/chorad"
/* Without --bump-revision, a restore or a recovery that raises the revision raises it
 * by more than this, to a multiple of this. */
#define DEFAULT_REVISION_STEP UINT64_C(1000000000)

#endif
