/* Replaces base/library.c in the static build, where gRPC and libcurl are
 * linked into the program. */
#include "chorad/base/check.h"
#include "chorad/base/library.h"
#include "chorad/libcurl.h"
#include "net/client/core.h"

#include <grpc/support/log.h>
#include <string.h>

#define ENTRY(name) {#name, (void *)(name)},

static const struct {
    const char *name;
    void *address;
} functions[] = {CORE_FUNCTIONS(ENTRY) LIBCURL_FUNCTIONS(ENTRY)
                     ENTRY(gpr_set_log_function)};

void *library_symbol(const struct library *library, const char *name)
{
    (void)library;
    for (size_t i = 0; i < sizeof(functions) / sizeof(functions[0]); i++)
        if (strcmp(functions[i].name, name) == 0)
            return functions[i].address;
    return NULL;
}

int library_load(struct library *library, void *pointers, struct errmsg *msg)
{
    (void)msg;
    for (size_t i = 0; library->names[i] != NULL; i++) {
        void *symbol = library_symbol(library, library->names[i]);

        CHECK(symbol != NULL);
        memcpy((char *)pointers + i * sizeof(symbol), &symbol, sizeof(symbol));
    }
    return 0;
}
