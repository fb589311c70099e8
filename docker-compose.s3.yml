# Adds continuous backup to S3 to the cluster in docker-compose.yml.
# See "Back up to S3" in docs/compose.md.
#
# The AWS_* variables are in s3.env, which git ignores.

x-s3-member: &member
  environment:
    ETCD_BACKUP_URL: ${CHORAD_S3_URL:?set CHORAD_S3_URL in .env}
  env_file: [s3.env]

services:
  etcd1: *member
  etcd2: *member
  etcd3: *member
