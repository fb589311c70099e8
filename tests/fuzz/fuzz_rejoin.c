/* Fuzzes the member and the member list that rejoin requests and offers carry. */
#include "chorad/cluster.h"

#include "chorad/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *own_urls[] = {(char[]){"a"}, NULL};
    struct cluster_member member = {0};
    struct cluster_start start = {0};

    (void)cluster_member_read(bytes_of(data, size), &member);
    cluster_member_close(&member);
    if (cluster_start_rejoin(&start, bytes_of(data, size), 1, own_urls) == 0)
        CHECK(start.list.n > 0);
    cluster_start_close(&start);
    return 0;
}
