/* Merges the input as a peer's list of tokens, as a file, and as the list in a frame with a
 * valid checksum. The member must then make lists that it can read itself. */
#include "chorad/base/be.h"
#include "chorad/base/crc32c.h"
#include "chorad/token_lists.h"
#include "fuzz_store.h"
#include "state/auth/internal.h"
#include "state/auth/tokens.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct auth_time now = {1000, 2000000000};

/* Returns an auth store at revision 2, with the user "u". Nothing is flushed, so the store
 * needs no directory once it is open. */
static struct auth *open_with_user(void)
{
    static struct fuzz_store store;
    struct auth_tokens *tokens;
    struct auth *auth;
    struct errmsg msg;

    fuzz_store_open(&store);
    fuzz_store_remove(&store);
    CHECK(auth_tokens_open("simple", 0, &tokens, &msg) == 0);
    CHECK(auth_open(store.store, tokens, AUTH_COST_MIN, &auth, &msg) == 0);
    CHECK(auth_user_add(auth, bytes_of("u", 1), false,
                        (struct auth_password){0}) == 0);
    return auth;
}

static void restore_in_frame(struct auth *auth, struct bytes list)
{
    uint8_t head[16] = {0};
    struct buf file = {0};

    le_put_u32(head + 4, (uint32_t)list.len);
    buf_append(&file, head, sizeof(head));
    buf_append(&file, list.data, list.len);
    le_put_u32(file.data, crc32c(0, file.data + 4, file.len - 4));
    (void)auth_restore_tokens(auth, bytes_of(file.data, file.len), now);
    buf_close(&file);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct auth *auth;
    struct bytes input = {data, size};
    struct auth_list_head head = {0};
    struct buf list = {0};

    if (auth == NULL)
        auth = open_with_user();
    (void)auth_merge_tokens(auth, input, now.mono_ns, &head);
    CHECK(head.revision == auth_revision(auth) ||
          simple_tokens_count(auth->tokens->simple) == 0);
    CHECK(auth_restore_tokens(auth, input, now).len <= size);
    restore_in_frame(auth, input);

    head.next.table = auth_token_table(auth);
    (void)auth_list_tokens(auth, head.next, now.mono_ns, &list);
    CHECK(auth_merge_tokens(auth, bytes_of(list.data, list.len), now.mono_ns,
                            &head) == 0);
    buf_close(&list);

    auth_expire_tokens(auth, now.mono_ns + auth_token_ttl_ns(auth));
    CHECK(simple_tokens_count(auth->tokens->simple) == 0);
    tokens_forget_all(auth->tokens);
    return 0;
}
