/* Defines assertions that stay enabled in production. Use them for internal
 * invariants, never for input from a client, the network or a disk. */
#ifndef CHORAD_BASE_CHECK_H
#define CHORAD_BASE_CHECK_H

/* Logs the condition with its file and line, and aborts. Stopping is safer than
 * serving incorrect data. */
_Noreturn void check_failed(const char *cond, const char *file, int line);

#define CHECK(cond)                                                            \
    do {                                                                       \
        if (__builtin_expect(!(cond), 0))                                      \
            check_failed(#cond, __FILE__, __LINE__);                           \
    } while (0)

#endif
