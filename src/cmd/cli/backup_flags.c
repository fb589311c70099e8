/* Defines the flags of the commands that read a continuous backup. */
#include "cmd/backup_flags.h"

const struct flag backup_location_flags[] = {
    {"backup-url", FLAG_IN(backup_options, url), "URL", NULL,
     "The backup location: file:///dir or s3://bucket/prefix. This flag and\n"
     "the S3 flags default to the server's variables, such as "
     "ETCD_BACKUP_URL,\n"
     "and then to the member's settings.",
     .variable = "ETCD_BACKUP_URL"},
    {"backup-s3-endpoint", FLAG_IN(backup_options, s3_endpoint), "URL", NULL,
     "URL of an S3-compatible server. The default is that of the AWS "
     "settings,\n"
     "or Amazon S3.",
     .variable = "ETCD_BACKUP_S3_ENDPOINT"},
    {"backup-s3-region", FLAG_IN(backup_options, s3_region), "REGION", NULL,
     "Region of the bucket. The default is that of the AWS settings, or "
     "us-east-1.",
     .variable = "ETCD_BACKUP_S3_REGION"},
    {"backup-s3-ca-file", FLAG_IN(backup_options, s3_ca_file), "FILE", NULL,
     "CA certificates that verify the S3 server.",
     .variable = "ETCD_BACKUP_S3_CA_FILE"},
    {"backup-s3-credentials-file", FLAG_IN(backup_options, s3_credentials_file),
     "FILE", NULL,
     "S3 credentials in the format of ~/.aws/credentials. By default, they\n"
     "come from the AWS_* variables, the AWS profile or a role.",
     .variable = "ETCD_BACKUP_S3_CREDENTIALS_FILE"},
    {"backup-s3-instance-role", FLAG_IN(backup_options, s3_instance_role), NULL,
     NULL,
     "Get S3 credentials from the EC2 instance metadata service if there are\n"
     "no others.",
     .variable = "ETCD_BACKUP_S3_INSTANCE_ROLE"},
    {"backup-s3-unconditional-writes",
     FLAG_IN(backup_options, s3_unconditional_writes), NULL, NULL,
     "Write without If-None-Match, for an S3 server that does not support it.",
     .variable = "ETCD_BACKUP_S3_UNCONDITIONAL_WRITES"},
    FLAGS_END,
};

const struct flag backup_identity_flag[] = {
    {"backup-identity-file", FLAG_IN(backup_options, identity_files), "FILE",
     NULL,
     "An age private key that decrypts the backup. It can be a pipe, or - for\n"
     "standard input. Repeat the flag for several keys."},
    FLAGS_END,
};

const struct flag backup_history_flag[] = {
    {"history", FLAG_IN(backup_options, history), "ID", NULL,
     "A timeline from \"chorad backup list\". It is required if the location "
     "has\n"
     "several and none has replaced all the others. \"chorad undo\" uses the\n"
     "cluster's own timeline; from any other, it only restores missing keys."},
    FLAGS_END,
};

const struct flag target_flags[] = {
    {"to-revision", FLAG_IN(target_options, revision), "N", NULL,
     "Return to the state at this revision.", .is_positive = true},
    {"to-time", FLAG_IN(target_options, time), "TIME", NULL,
     "Return to the state at this time: 2026-01-31T12:00 in local time,\n"
     "2026-01-31T12:00:00Z, or an age such as 15m, 7d or \"2 hours ago\".",
     .quoting_advice =
         "A time needs none in the form 2026-01-31T12:00 or 15m."},
    FLAGS_END,
};
