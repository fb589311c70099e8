/* Defines the flags that select the state which a restore returns to. */
#include "source_flags.h"

const struct flag restore_point_flags[] = {
    TARGET_FLAGS(restore_source_options, target),
    {"to-index", FLAG_IN(restore_source_options, target.index), "N", NULL,
     "Return to the state after this Raft entry.", .is_positive = true},
    {"bump-revision", FLAG_IN(restore_source_options, bump.revision), "N", NULL,
     "Increase the restored revision by N. 0 keeps it, and the old revisions.\n"
     "By default, it rises at least 10^9 above every revision in the "
     "location."},
    MARK_COMPACTED_FLAG(restore_source_options, bump),
    {"skip-hash-check", FLAG_IN(restore_source_options, skip_hash_check), NULL,
     NULL,
     "Do not compare HashKV with the values that the cluster recorded. The\n"
     "checksums of a backup's objects are still verified. For a snapshot,\n"
     "accept a missing or wrong checksum."},
    FLAGS_END,
};
