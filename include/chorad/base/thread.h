/* The old name of pacing_mark_background, for log rotation. */
#include "chorad/base/pacing.h"
#define thread_set_background pacing_mark_background
