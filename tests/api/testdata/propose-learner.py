#!/usr/bin/env python3
"""Proposes a learner as etcd and chorad 0.4.0 do, without a limit on learners in the entry.

Each member then applies its own --max-learners, which lets a test make their lists differ.

usage: propose-learner.py PEER_URL LEARNER_URL [CA_FILE CERT_FILE KEY_FILE]
"""
import json
import ssl
import sys
import urllib.request

LEARNER_ID = 0x1EA4
MSG_PROP, ENTRY_CONF_CHANGE, ADD_LEARNER = 2, 1, 3


def varint(value):
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + varint(value >> 7)


def message(fields):
    return b"".join(
        varint(number << 3) + varint(value) if isinstance(value, int)
        else varint(number << 3 | 2) + varint(len(value)) + value
        for number, value in fields.items())


peer_url, learner_url, *files = sys.argv[1:]
tls = None
if files:
    tls = ssl.create_default_context(cafile=files[0])
    tls.load_cert_chain(files[1], files[2])
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls))
with opener.open(peer_url + "/members", timeout=60) as response:
    cluster_id, members = response.headers["X-Etcd-Cluster-ID"], json.load(response)
receiver = next(m["id"] for m in members if peer_url in m["peerURLs"])
sender = next(m["id"] for m in members if m["id"] != receiver and not m.get("isLearner"))

context = json.dumps({"id": LEARNER_ID, "peerURLs": [learner_url], "isLearner": True})
change = message({2: ADD_LEARNER, 3: LEARNER_ID, 4: context.encode()})
proposal = message({1: MSG_PROP, 2: receiver, 3: sender, 7: message({1: ENTRY_CONF_CHANGE, 4: change})})
headers = {"X-Server-From": f"{sender:x}", "X-Etcd-Cluster-ID": cluster_id,
           "X-Server-Version": "3.7.1", "X-Min-Cluster-Version": "3.0.0"}
opener.open(urllib.request.Request(peer_url + "/raft", proposal, headers), timeout=60).close()
