# Lets a few thousand puts rotate the audit log of the cluster in docker-compose.yml.
version: "3.7"

x-member: &member
  environment:
    ETCD_AUDIT_LOG_SIZE: 1MB

services:
  etcd1: *member
  etcd2: *member
  etcd3: *member
