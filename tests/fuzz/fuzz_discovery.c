/* What a discovery service says of a new cluster: the size in the first line,
 * then keys and members, a line each. */
#include "server/discovery/internal.h"

#include "chorad/base/check.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct bytes next_line(struct bytes *rest)
{
    const uint8_t *end =
        rest->len == 0 ? NULL : memchr(rest->data, '\n', rest->len);
    size_t len = end == NULL ? rest->len : (size_t)(end - rest->data);
    struct bytes line = {rest->data, len};

    rest->data += end == NULL ? len : len + 1;
    rest->len -= end == NULL ? len : len + 1;
    return line;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct registration self = {(char *)(uintptr_t) "a",
                                      (char *)(uintptr_t) "m=http://a:1"};
    struct bytes rest = {data, size};
    struct registry registry = {0};
    char *cluster = NULL;
    bool registered;

    if (registry_read_size(next_line(&rest), &registry.size, NULL) < 0)
        return 0;
    while (rest.len > 0) {
        struct bytes key = next_line(&rest);

        (void)registry_add(&registry, key, next_line(&rest));
    }
    CHECK(registry.n <= registry.size && registry.size <= 1000);
    (void)registry_check(&registry, &self, &registered, NULL);
    (void)registry_cluster(&registry, &cluster, NULL);
    free(cluster);
    registry_close(&registry);
    return 0;
}
