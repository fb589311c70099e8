/* Defines the units of time in nanoseconds. The constants are unsigned: cast
 * them to int64_t where the other operand may be negative. */
#ifndef CHORAD_BASE_UNITS_H
#define CHORAD_BASE_UNITS_H

#include <stdint.h>

#define NS_PER_US UINT64_C(1000)
#define NS_PER_MS UINT64_C(1000000)
#define NS_PER_S UINT64_C(1000000000)
#define NS_PER_MIN (60 * NS_PER_S)
#define NS_PER_HOUR (60 * NS_PER_MIN)

#endif
