/* Prints the warnings of the "chorad app" commands. */
#include "internal.h"

#include <stdarg.h>

__attribute__((format(printf, 1, 0))) static void print_app_warning(
    const char *format, va_list arguments)
{
    (void)fflush(stdout);
    (void)fputs("Warning: ", stderr);
    (void)vfprintf(stderr, format, arguments);
    (void)fputc('\n', stderr);
}

void app_warn(struct app_session *s, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    print_app_warning(format, arguments);
    va_end(arguments);
    s->is_incomplete = true;
}

void app_caution(const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    print_app_warning(format, arguments);
    va_end(arguments);
}
