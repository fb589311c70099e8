/* Fuzzes the member and the member list in rejoin requests and offers, the rejoin
 * file, and the description that a member sends for a comparison. */
#include "chorad/cluster.h"

#include "chorad/base/check.h"
#include "chorad/base/checked_text.h"
#include "node/other_clusters/compare.h"
#include "node/rejoin/state.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A file that is accepted has to survive being written and read again. */
static void fuzz_state(struct bytes file)
{
    struct cluster_start first;
    struct cluster_start second;
    struct buf text = {0};
    bool keep;
    bool keep_again;

    if (rejoin_state_parse(file, &first, &keep) < 0)
        return;
    rejoin_state_format(&first, keep, &text);
    CHECK(rejoin_state_parse(bytes_of(text.data, text.len), &second,
                             &keep_again) == 0);
    CHECK(second.self == first.self);
    CHECK(second.cluster_id == first.cluster_id);
    CHECK(second.list.n == first.list.n);
    CHECK(keep_again == keep);
    cluster_start_close(&first);
    cluster_start_close(&second);
    buf_close(&text);
}

static void fuzz_view(struct bytes request)
{
    const struct member_view own = {
        .identity = {.origin = 7, .restored_ms = 1000}, .idle_ms = 1};
    const struct compare_facts facts = {
        .names_caller = true, .unstarted_id = 2, .now_ms = 2000};
    struct member_view first;
    struct member_view second;
    char *text;

    if (member_view_parse(request, &first) < 0)
        return;
    text = member_view_format(&first, (const char *const[]){"a", NULL});
    /* Formatting adds fields, so the identity may have become too long. */
    if (member_view_parse(bytes_of_string(text), &second) == 0)
        CHECK(compare_members(&own, &first, &facts) ==
              compare_members(&own, &second, &facts));
    free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *own_urls[] = {(char[]){"a"}, NULL};
    struct cluster_member member = {0};
    struct cluster_start start = {0};
    struct cluster_list list;
    struct buf file = {0};

    fuzz_view(bytes_of(data, size));
    fuzz_state(bytes_of(data, size));
    /* The fuzzer would rarely find a valid checksum. */
    checked_text_format(1, bytes_of(data, size), &file);
    fuzz_state(bytes_of(file.data, file.len));
    buf_close(&file);
    (void)cluster_member_read(bytes_of(data, size), &member);
    cluster_member_close(&member);
    if (cluster_list_read(bytes_of(data, size), &list) == 0 &&
        cluster_start_rejoin(&start, &list, 1, own_urls) == 0)
        CHECK(start.list.n > 0);
    cluster_list_close(&list);
    cluster_start_close(&start);
    return 0;
}
