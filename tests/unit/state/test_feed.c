/* The feed: who gets a batch, and how its events are encoded. */
#include "chorad/feed.h"

#include "chorad/base/check.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include <cmocka.h>

struct taker {
    struct feed_subscriber subscriber;
    struct feed_batch *batches[8];
    size_t n;
};

static void take(struct feed_subscriber *subscriber, struct feed_batch *batch)
{
    struct taker *taker = (struct taker *)subscriber;

    assert_true(taker->n < 8);
    taker->batches[taker->n++] = batch;
}

static struct bytes text(const char *s)
{
    return bytes_of(s, strlen(s));
}

static struct mvcc_change change(int64_t rev, const char *key,
                                 const char *record)
{
    return (struct mvcc_change){
        .rev = {rev, 0},
        .tombstone = record == NULL,
        .key = text(key),
        .record = text(record != NULL ? record : ""),
    };
}

static void batches_go_to_those_who_want_them(void **state)
{
    struct feed *feed = feed_new();
    struct taker one = {.subscriber.notify = take};
    struct taker two = {.subscriber.notify = take};
    struct mvcc_change c = change(2, "a", "record");

    (void)state;
    feed_subscribe(feed, &one.subscriber);
    feed_subscribe(feed, &two.subscriber);
    feed_add(feed, 2, &c, 1);
    feed_flush(feed);
    assert_int_equal(one.n + two.n, 0);

    atomic_store(&one.subscriber.wanted, true);
    c = change(3, "a", "record");
    feed_add(feed, 3, &c, 1);
    c = change(4, "b", NULL);
    feed_add(feed, 4, &c, 1);
    feed_flush(feed);
    assert_int_equal(one.n, 1);
    assert_int_equal(two.n, 0);
    struct feed_batch *batch = one.batches[0];
    assert_int_equal(batch->first_rev, 3);
    assert_int_equal(batch->last_rev, 4);
    assert_int_equal(batch->n, 2);
    assert_true(
        bytes_cmp(feed_event_key(batch, &batch->events[1]), text("b")) == 0);
    assert_true(batch->events[1].tombstone);
    feed_done(&one.subscriber, batch);
    assert_int_equal(atomic_load(&one.subscriber.pending_bytes), 0);
    feed_free(feed);
}

static void a_slow_subscriber_is_left_out(void **state)
{
    struct feed *feed = feed_new();
    struct taker slow = {.subscriber.notify = take};
    struct mvcc_change c = change(2, "a", "record");

    (void)state;
    feed_subscribe(feed, &slow.subscriber);
    atomic_store(&slow.subscriber.wanted, true);
    atomic_store(&slow.subscriber.pending_bytes, FEED_PENDING_MAX + 1);
    feed_add(feed, 2, &c, 1);
    feed_flush(feed);
    assert_int_equal(slow.n, 0);
    assert_true(atomic_load(&slow.subscriber.missed));
    feed_free(feed);
}

/* ---- a subscriber that has just caught up ---- */

#define PAGE 4096

/* In a page of its own. */
static struct late {
    struct feed_subscriber subscriber;
    struct feed_batch *last; /* what it has been given before */
    bool heard;
} * late;

static void hear(struct feed_subscriber *subscriber, struct feed_batch *batch)
{
    late->heard = true;
    feed_done(subscriber, batch);
}

/* The loop is about to note that the subscriber misses something. Before it does,
 * the subscriber's thread ends its last batch, and looks, as in changes.c. */
static void catch_up(int signal)
{
    (void)signal;
    CHECK(mprotect(late, PAGE, PROT_READ | PROT_WRITE) == 0);
    feed_done(&late->subscriber, late->last);
    late->heard = atomic_exchange(&late->subscriber.missed, false);
}

static void nothing_is_missed_without_a_word(void **state)
{
    struct sigaction on_write = {.sa_handler = catch_up};
    struct feed *feed = feed_new();
    struct mvcc_change c = change(2, "a", "record");
    struct sigaction before;

    (void)state;
    /* ThreadSanitizer holds a lock of its own during the write. */
#if defined(__SANITIZE_THREAD__)
    skip();
#endif
    late = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS,
                -1, 0);
    assert_ptr_not_equal(late, MAP_FAILED);
    late->subscriber.notify = hear;
    late->last = mem_zalloc(sizeof(*late->last));
    late->last->bytes = shared_new(FEED_PENDING_MAX + 1);
    atomic_init(&late->last->refs, 2);
    feed_subscribe(feed, &late->subscriber);
    atomic_store(&late->subscriber.wanted, true);
    atomic_store(&late->subscriber.pending_bytes, FEED_PENDING_MAX + 1);
    feed_add(feed, 2, &c, 1);
    assert_int_equal(sigaction(SIGSEGV, &on_write, &before), 0);
    assert_int_equal(mprotect(late, PAGE, PROT_READ), 0);
    feed_flush(feed);
    assert_int_equal(sigaction(SIGSEGV, &before, NULL), 0);
    assert_int_equal(atomic_load(&late->subscriber.pending_bytes), 0);
    assert_true(late->heard);
    feed_batch_unref(late->last);
    feed_free(feed);
    assert_int_equal(munmap(late, PAGE), 0);
}

/* ---- memory ---- */

static void a_large_batch_leaves_no_memory_behind(void **state)
{
    struct feed_builder builder = {0};
    struct mvcc_change c = change(2, "a", "record");

    (void)state;
    feed_builder_add(&builder, 2, &c);
    feed_batch_unref(feed_builder_finish(&builder, 2, 2));
    assert_true(builder.bytes.cap > 0);
    c.record = bytes_of(mem_zalloc(16 << 20), 16 << 20);
    feed_builder_add(&builder, 3, &c);
    feed_batch_unref(feed_builder_finish(&builder, 3, 3));
    assert_int_equal(builder.bytes.cap, 0);
    assert_int_equal(builder.cap, 0);
    free((void *)(uintptr_t)c.record.data);
    feed_builder_close(&builder);
}

static void events_are_encoded_as_watch_responses_have_them(void **state)
{
    /* events { kv: "kv" }, events { type: DELETE kv: "kv" prev_kv: "p" } */
    static const uint8_t put[] = {0x5a, 4, 0x12, 2, 'k', 'v'};
    static const uint8_t delete[] = {0x5a, 9,   8,    1, 0x12, 2,
                                     'k',  'v', 0x1a, 1, 'p'};
    static const uint8_t bare[] = {0x5a, 6, 8, 1, 0x12, 2, 'k', 'v'};
    struct buf out = {0};
    struct bytes record;

    (void)state;
    feed_encode_event(&out, false, text("kv"), text(""));
    assert_int_equal(out.len, sizeof(put));
    assert_memory_equal(out.data, put, sizeof(put));
    record = feed_event_record(bytes_of(out.data, out.len));
    assert_int_equal(bytes_cmp(record, text("kv")), 0);
    assert_int_equal(feed_event_record(text("\x0a\x01x")).len, 0);
    out.len = 0;
    feed_encode_event(&out, true, text("kv"), text("p"));
    assert_int_equal(out.len, sizeof(delete));
    assert_memory_equal(out.data, delete, sizeof(delete));
    out.len = 0;
    feed_event_add_prev(&out, bytes_of(bare, sizeof(bare)), text("p"));
    assert_int_equal(out.len, sizeof(delete));
    assert_memory_equal(out.data, delete, sizeof(delete));
    buf_close(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(batches_go_to_those_who_want_them),
        cmocka_unit_test(a_slow_subscriber_is_left_out),
        cmocka_unit_test(nothing_is_missed_without_a_word),
        cmocka_unit_test(a_large_batch_leaves_no_memory_behind),
        cmocka_unit_test(events_are_encoded_as_watch_responses_have_them),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
