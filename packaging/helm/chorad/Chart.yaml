apiVersion: v2
name: chorad
description: A replicated key-value store with etcd's v3 API
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.25.0-0"
