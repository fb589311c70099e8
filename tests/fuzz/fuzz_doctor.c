/* Fuzzes the doctor with a member's metrics page, status, name and URL. */
#include "chorad/doctor.h"

#include "chorad/base/check.h"
#include "chorad/member_status.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct doctor_cluster cluster;

static struct doctor_member *add_member(const char *text)
{
    struct doctor_member *member =
        doctor_add_member(&cluster, cluster.member_count, text);

    member->reachable = true;
    doctor_add_url(member, text, false);
    doctor_add_url(member, text, true);
    return member;
}

/* One of the input's last bytes for each member selects its entries, their roles and its
 * applied index. */
static void add_lists(struct bytes input, const char *text)
{
    static struct doctor_listed entries[3][3];

    cluster.compares_lists = true;
    for (size_t i = 0; i < cluster.member_count && i < input.len; i++) {
        unsigned bits = input.data[input.len - 1 - i];
        struct doctor_list list = {.entries = entries[i],
                                   .applied_before = bits >> 7,
                                   .applied_after = bits >> 7,
                                   .leader = bits >> 6 & 1 ? i : 1};

        for (unsigned id = 0; id < 3; id++)
            if (bits >> id & 1)
                entries[i][list.count++] = (struct doctor_listed){
                    id, bits >> (3 + id) & 1, doctor_text_of(text),
                    doctor_text_of(id == 0 ? "http://m1:2380" : text)};
        for (int n = 0; n < DOCTOR_LIST_SAMPLES; n++)
            doctor_add_list_sample(&cluster.members[i], &list);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    char *text = mem_printf("%.*s", (int)size, (const char *)data);
    struct member_status status;
    struct json_object *report = json_object_new_object();
    struct doctor_member *scraped;

    cluster.member_count = 0;
    cluster.auth = DOCTOR_AUTH_OFF;
    cluster.users = (struct doctor_users){.known = true};
    doctor_add_user(&cluster.users, text);
    cluster.on_managed_host = size % 2 == 1;
    scraped = add_member(text);
    doctor_read_metrics(scraped, input);
    scraped->version = doctor_read_release(input);
    if (member_status_decode(input, &status) == 0) {
        struct doctor_member *polled = add_member(text);

        memcpy(polled->facts, status.facts, sizeof(status.facts));
        doctor_set_details(polled, status.details);
    }
    doctor_set_details(add_member("m3"), text);
    scraped->stranger_id = doctor_id_in_details(text);
    add_lists(input, text);
    doctor_adopt_right_list(&cluster);
    (void)doctor_diagnose(&cluster, report);
    /* json-c would escape a control character in this way. */
    CHECK(strstr(text, "u00") != NULL ||
          strstr(json_object_to_json_string(report), "\\u00") == NULL);
    json_object_put(report);
    member_status_close(&status);
    free(text);
    return 0;
}
