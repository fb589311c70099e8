/* Defines the flags that commands of several families take. */
#include "cmd/common_flags.h"

const struct flag progress_flag[] = {
    {"progress", FLAG_ALONE(bool), NULL, NULL,
     "Print progress periodically. A terminal always shows a progress bar."},
    FLAGS_END,
};

const struct flag fields_format_flag[] = {
    {"write-out", FLAG_ALONE(const char *), "simple|fields|json|table",
     "simple", "Output format.", .letter = 'w'},
    FLAGS_END,
};

const struct flag report_format_flag[] = {
    {"write-out", FLAG_ALONE(const char *), "simple|json", "simple",
     "Output format.", .letter = 'w'},
    FLAGS_END,
};

const struct flag result_timeout_flag[] = {
    {"timeout", FLAG_ALONE(const char *), "DURATION", "1h",
     "How long to wait for the result."},
    FLAGS_END,
};

const struct flag etcdutl_format_flag[] = {
    {"write-out", FLAG_IGNORED, "FORMAT", NULL,
     "[no effect] Accepted for compatibility with etcdutl.", .letter = 'w'},
    FLAGS_END,
};

const struct flag etcdutl_timeout_flag[] = {
    {"timeout", FLAG_IGNORED, "DURATION", NULL,
     "[no effect] Accepted for compatibility with etcdutl."},
    FLAGS_END,
};

const struct flag data_dir_flags[] = {
    {"data-dir", FLAG_IN(data_dirs, data_dir), "DIR", NULL,
     "The member's data directory. In a member's environment, chorad takes\n"
     "the default from its settings."},
    {"wal-dir", FLAG_IN(data_dirs, wal_dir), "DIR", NULL,
     "The WAL directory. By default, the WAL is in the data directory."},
    FLAGS_END,
};

const struct flag mark_compacted_flag[] = {
    {"mark-compacted", FLAG_IN(bump_options, mark_compacted), NULL, "true",
     "Mark all earlier revisions as compacted, which cancels old watches.\n"
     "An increased revision always implies it, and --bump-revision 0 never."},
    FLAGS_END,
};

int flags_read_bump(const struct bump_options *options, uint64_t *bump,
                    struct errmsg *msg)
{
    *bump = 0;
    if (options->revision != NULL &&
        !flags_parse_number(options->revision, bump))
        return err_set(
            msg, ERR_INVALID,
            "invalid value \"%.40s\" for --bump-revision: expected a "
            "non-negative integer",
            options->revision);
    if (!options->mark_compacted && (options->revision == NULL || *bump > 0))
        return err_set(msg, ERR_INVALID,
                       "--mark-compacted=false requires --bump-revision 0");
    return 0;
}
