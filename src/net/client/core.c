/* Loads the gRPC library at run time and resolves its functions. */
#include "core.h"

#include <dlfcn.h>
#include <string.h>

struct core core;

static const char *const names[] = {
#define CORE_NAME(name) #name,
    CORE_FUNCTIONS(CORE_NAME)
#undef CORE_NAME
};
#define NAMES_N (sizeof(names) / sizeof(names[0]))

static void redirect_log(void *library, core_log_fn *on_log)
{
    void *symbol = dlsym(library, "gpr_set_log_function");
    void (*set_log_function)(core_log_fn *);

    if (symbol == NULL)
        return;
    memcpy(&set_log_function, &symbol, sizeof(symbol));
    set_log_function(on_log);
}

int core_load(core_log_fn *on_log, struct errmsg *msg)
{
    void *library = dlopen("libgrpc.so." CHORAD_GRPC, RTLD_NOW | RTLD_LOCAL);
    void *functions[NAMES_N];

    _Static_assert(sizeof(functions) == sizeof(core), "one each");
    if (library == NULL)
        return err_set(
            msg, ERR_IO,
            "%s: install the gRPC library (Debian package libgrpc" CHORAD_GRPC
            ")",
            dlerror());
    for (size_t i = 0; i < NAMES_N; i++) {
        functions[i] = dlsym(library, names[i]);
        if (functions[i] == NULL)
            return err_set(msg, ERR_IO, "%s", dlerror());
    }
    memcpy(&core, functions, sizeof(core));
    redirect_log(library, on_log);
    return 0;
}
