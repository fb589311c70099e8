/* Declares the rules of the doctor and the functions that record their results. */
#ifndef CHORAD_DOCTOR_INTERNAL_H
#define CHORAD_DOCTOR_INTERNAL_H

#include "chorad/doctor.h"

/* The settings file that the systemd service and the manual use. */
#define SETTINGS_FILE "/etc/default/chorad"
#define THEN_RESTART " >> " SETTINGS_FILE " && systemctl restart chorad"

struct diagnosis {
    const struct doctor_cluster *cluster;
    const char *check;                  /* the rule that is running */
    const struct doctor_member *member; /* NULL: the whole cluster */
    struct json_object *findings[DOCTOR_CRITICAL + 1];
    struct json_object *skipped;
    struct arena arena;
};

struct finding {
    enum doctor_severity severity;
    const char *problem; /* with the measured value */
    const char *remedy;
    const char *command;
};

/* Both apply to the current check and member. */
void diagnosis_report(struct diagnosis *d, struct finding finding);
void diagnosis_skip(struct diagnosis *d, const char *reason);

/* Whether the current member has the fact. If not, the check is skipped. */
bool diagnosis_knows(struct diagnosis *d, enum doctor_fact fact);

/* These texts live as long as the diagnosis. */
const char *diagnosis_format(struct diagnosis *d, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
const char *diagnosis_size(struct diagnosis *d, double bytes);
const char *diagnosis_shell_word(struct diagnosis *d,
                                 const struct doctor_text *text);

/* The name, or the ID of a member that has never started. */
const char *diagnosis_name(struct diagnosis *d,
                           const struct doctor_member *member);

/* cluster_rules.c */
void rule_quorum(struct diagnosis *d);
void rule_tolerance(struct diagnosis *d);
void rule_versions(struct diagnosis *d);
void rule_hashes(struct diagnosis *d);
void rule_alarms(struct diagnosis *d);
void rule_clock(struct diagnosis *d);

/* member_rules.c */
void rule_integrity(struct diagnosis *d);
void rule_quota(struct diagnosis *d);
void rule_fragmentation(struct diagnosis *d);
void rule_fsync(struct diagnosis *d);
void rule_round_trip(struct diagnosis *d);
void rule_descriptors(struct diagnosis *d);
void rule_memory(struct diagnosis *d);
void rule_file_system(struct diagnosis *d);

/* protection_rules.c */
void rule_certificates(struct diagnosis *d);
void rule_tls(struct diagnosis *d);
void rule_authentication(struct diagnosis *d);
void rule_backup(struct diagnosis *d);

#endif
