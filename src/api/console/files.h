/* Declares the web files that cmake/BundleWeb.cmake embeds in the binary. */
#ifndef CHORAD_CONSOLE_FILES_H
#define CHORAD_CONSOLE_FILES_H

#include <stddef.h>
#include <stdint.h>

struct console_file {
    const char *path; /* "/main-BEHS7C4E.js": the content's hash is in it */
    const char *type;
    const char *etag;
    const uint8_t *data; /* gzip-compressed */
    const uint8_t *end;  /* of `data` */
    size_t len;          /* uncompressed */
};

extern const struct console_file console_files[];
extern const size_t console_files_n;

#endif
