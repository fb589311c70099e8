# Adds continuous backup to the cluster in docker-compose.yml.
# See "Back up to the host" in docs/compose.md.
#
# The members share one location, because any of them can be the leader. It is the host's
# directory in CHORAD_BACKUP_DIR, such as ./backups. Without that variable it is the volume
# "backups", which `docker compose down -v` deletes.

x-backup-member: &member
  environment:
    ETCD_BACKUP_URL: file:///backups
  volumes: ["${CHORAD_BACKUP_DIR:-backups}:/backups"]

services:
  etcd1: *member
  etcd2: *member
  etcd3: *member

volumes:
  backups:
