/* Tests the progress that "chorad check" reports while it scans the keys. */
#include "test_store.h"

#include "cmd/check.h"

#define RECORDS 1500

static uint64_t last_total;

/* The linker redirects the calls of progress_meter_at here. */
void note_progress(struct progress_meter *meter, uint64_t done, uint64_t total,
                   uint64_t records) __asm__("__wrap_progress_meter_at");

void note_progress(struct progress_meter *meter, uint64_t done, uint64_t total,
                   uint64_t records)
{
    (void)meter;
    (void)done;
    (void)records;
    last_total = total;
}

/* The records are invalid, which does not stop the scan. */
static void the_total_is_the_number_of_records(void **state)
{
    struct fixture *f = *state;
    struct check check = {.quiet = true, .place.store = f->store};
    char key[16];

    for (int i = 0; i < RECORDS; i++) {
        (void)snprintf(key, sizeof(key), "%08d", i);
        put_text(f, STORE_KEY, key, "v");
    }
    mark_flush(f);
    check_keys(&check);
    check.place.store = NULL;
    check_close(&check);
    assert_int_equal(last_total, RECORDS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_total_is_the_number_of_records,
                                        setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
