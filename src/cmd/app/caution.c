/* Prints the warnings of the "chorad app" commands that change no exit status. */
#include "internal.h"

#include <stdarg.h>

void app_caution(const char *format, ...)
{
    va_list arguments;

    (void)fflush(stdout);
    (void)fputs("Warning: ", stderr);
    va_start(arguments, format);
    (void)vfprintf(stderr, format, arguments);
    va_end(arguments);
    (void)fputc('\n', stderr);
}
