/* Decides whether a write proceeds, waits or is refused. */
#include "chorad/write_limits.h"

static enum write_action decide_proposal(const struct write_load *load,
                                         bool is_refused)
{
    if (is_refused)
        return WRITE_REFUSE;
    return load->unflushed_bytes > write_limits()->hold_proposals_bytes
               ? WRITE_WAIT
               : WRITE_PROCEED;
}

enum write_action write_decide(enum write_stage stage, struct write_load load)
{
    const struct write_limits *limits = write_limits();

    switch (stage) {
    case WRITE_QUEUED:
        return load.window_bytes < limits->window_bytes ? WRITE_PROCEED
                                                        : WRITE_WAIT;
    case WRITE_PROPOSAL:
        return decide_proposal(&load, load.unapplied_entries >
                                          limits->unapplied_entries);
    case WRITE_PRIORITY_PROPOSAL:
        return decide_proposal(&load, load.unapplied_entries >
                                          limits->unapplied_priority_entries);
    case WRITE_FORWARDED:
        return decide_proposal(&load,
                               load.deferred_bytes > limits->deferred_bytes);
    case WRITE_APPEND:
        break;
    }
    return load.exceeds_unapplied_bytes ||
                   load.unflushed_bytes > limits->drop_appends_bytes
               ? WRITE_REFUSE
               : WRITE_PROCEED;
}
