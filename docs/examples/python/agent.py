#!/usr/bin/python3
"""Registers a capability in the Chora registry, and prints its view of all
capabilities after each change. ../../applications.md explains it."""
import argparse
import json
import logging
import os
import re
import threading
import time
from collections import deque
from collections.abc import Callable
from datetime import datetime, timezone
from functools import partial
from pathlib import Path
from typing import TypeVar

import etcd3  # type: ignore[import]
import grpc  # type: ignore[import]
from etcd3 import Etcd3Client, Lease, etcdrpc

CAPABILITIES = "/chora/capabilities/"
ENABLED_KEY = "/chora/config/enabled"
TIMEOUT_SECONDS = 5
GRPC_OPTIONS = [
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", TIMEOUT_SECONDS * 1000),
    ("grpc.http2.max_pings_without_data", 0),  # Keep pinging during a quiet watch.
    ("grpc.max_receive_message_length", -1),  # A listing can exceed the default of 4 MiB.
    ("grpc.enable_retries", 0),  # With retries, a renewal can hang after a server restart.
]
T = TypeVar("T")


class Lost(Exception):
    """The watch has ended, or a heartbeat has lost its compare-and-swap."""


def connect(args: argparse.Namespace, endpoint: str) -> Etcd3Client:
    host, _, port = endpoint.rpartition(":")
    client = etcd3.client(
        host, port, ca_cert=args.cacert, cert_cert=args.cert, cert_key=args.key,
        user=args.user, password=args.password if args.user else None,
        timeout=TIMEOUT_SECONDS, grpc_options=GRPC_OPTIONS)
    # gRPC refuses these without TLS. etcd3 also sends the token in client.metadata.
    client.call_credentials = None
    return client


def retry(args: argparse.Namespace, endpoints: deque[str], name: str,
          task: Callable[[Etcd3Client], T]) -> T:
    """Repeats a task until it succeeds, each time with a new client at the next endpoint.
    The endpoint that worked stays first, for the next task.

    A failed write may have been applied, so the task must be safe to run twice.
    """
    while True:
        try:
            with connect(args, endpoints[0]) as client:
                return task(client)
        except (grpc.RpcError, etcd3.exceptions.Etcd3Exception, Lost) as error:
            logging.warning("%s: %s (at %s)", name, describe(error), endpoints[0])
            endpoints.rotate(-1)
            time.sleep(1)


def describe(error: Exception) -> str:
    """Returns the server's message, which etcd3's own exceptions hide."""
    cause = error.__context__ or error
    return str(cause.details() if isinstance(cause, grpc.Call) else error)


def stay_registered(args: argparse.Namespace) -> None:
    """Keeps its lease through every error, and registers again only when the cluster
    reports that the lease is gone."""
    key = f"{CAPABILITIES}{args.namespace}/health"
    endpoints = deque(args.endpoints.split(","))
    try:
        while True:
            lease = retry(args, endpoints, "register",
                          partial(register, namespace=args.namespace, ttl=args.ttl))
            retry(args, endpoints, "renew", partial(renew, key=key, lease=lease))
            logging.warning("the lease is gone; registering again")
    except Exception:
        logging.exception("register failed")
        os._exit(1)  # sys.exit() would end only this thread.


def register(client: Etcd3Client, namespace: str, ttl: int) -> Lease:
    """Publishes the capability, and returns a new lease."""
    enable(client, namespace)
    prefix = f"{CAPABILITIES}{namespace}/"
    fields = {
        "metadata": {"dc_identifier": namespace, "dc_title": "Example",
                     "dc_description": "An agent in Python"},
        "type": "service",
        "version": "1.0.0",
        "dependencies": [],
    }
    puts = [client.transactions.put(prefix + name, json.dumps(value))
            for name, value in fields.items()]
    client.transaction(compare=[], success=puts, failure=[])
    return client.lease(ttl)


def renew(client: Etcd3Client, key: str, lease: Lease) -> None:
    """Sends a heartbeat after each renewal. Returns when the lease is gone."""
    lease = Lease(lease.id, lease.ttl, client)  # The client that granted it is closed.
    # For an expired lease, refresh() raises no error and returns a TTL of 0.
    while lease.refresh()[0].TTL > 0:
        heartbeat(client, key, lease)  # Writes the time to the key, under the lease.
        time.sleep(lease.ttl / 3)


def heartbeat(client: Etcd3Client, key: str, lease: Lease) -> None:
    """Uses compare-and-swap, so that a delayed write cannot replace a later one."""
    _, current = client.get(key)
    revision = current.mod_revision if current else 0  # A missing key compares as 0.
    now = datetime.now(timezone.utc).isoformat(timespec="seconds")
    succeeded, _ = client.transaction(
        compare=[client.transactions.mod(key) == revision],
        success=[client.transactions.put(key, json.dumps(now), lease=lease)],
        failure=[])
    if not succeeded:
        raise Lost("the health key changed during the heartbeat")


def enable(client: Etcd3Client, namespace: str) -> None:
    """Adds the namespace to a JSON array that all agents update."""
    while True:
        value, current = client.get(ENABLED_KEY)
        names = json.loads(value) if current else []
        revision = current.mod_revision if current else 0  # A missing key compares as 0.
        # This also detects an earlier attempt that failed but was applied.
        if namespace in names:
            return
        succeeded, _ = client.transaction(
            compare=[client.transactions.mod(ENABLED_KEY) == revision],
            success=[client.transactions.put(ENABLED_KEY, json.dumps([*names, namespace]))],
            failure=[])
        if succeeded:
            return


def follow(client: Etcd3Client) -> None:
    """Lists the capabilities, and keeps that view current until the watch fails.

    It avoids watch_prefix(), which cannot require a leader or report a refused watch.
    """
    listing = client.get_prefix_response(CAPABILITIES)
    view = {kv.key: kv.value for kv in listing.kvs}
    changed(view, listing.header.revision)
    prefix = CAPABILITIES.encode()
    request = etcdrpc.WatchRequest(create_request=etcdrpc.WatchCreateRequest(
        key=prefix, range_end=etcd3.utils.increment_last_byte(prefix),
        start_revision=listing.header.revision + 1))
    metadata = [("hasleader", "true"), *(client.metadata or [])]
    for response in etcdrpc.WatchStub(client.channel).Watch(iter([request]), metadata=metadata):
        if response.compact_revision:
            raise Lost("required revision has been compacted")
        if response.canceled:
            raise Lost(response.cancel_reason)
        for event in response.events:
            if event.type == event.DELETE:
                view.pop(event.kv.key, None)
            else:
                view[event.kv.key] = event.kv.value
        # The header's revision can be ahead of the events that have arrived.
        if response.events:
            changed(view, response.events[-1].kv.mod_revision)
    raise Lost("the watch was closed")


def changed(view: dict[bytes, bytes], revision: int) -> None:
    """The place for the application's own work."""
    keys = {key.decode(errors="replace"): value.decode(errors="replace")
            for key, value in view.items()}
    print(json.dumps({"revision": revision, "keys": keys}), flush=True)


def read_credentials(folder: Path) -> dict[str, str]:
    """Returns the settings in a folder from `chorad app add`."""
    def line(name: str) -> str:
        return (folder / name).read_text(encoding="utf-8").rstrip("\n")

    urls = line("endpoints")
    settings = {"endpoints": re.sub("https?://", "", urls)}
    if "https://" in urls:  # If ca.pem is missing, fail instead of connecting without TLS.
        settings.update(cacert=str(folder / "ca.pem"))
    if (folder / "client.pem").exists():
        settings.update(cert=str(folder / "client.pem"), key=str(folder / "client.key"))
    if (folder / "password").exists():
        settings.update(user=line("user"), password=line("password"))
    return settings


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--credentials", type=Path,
                        help="folder from chorad app add; the other flags override it")
    parser.add_argument("--endpoints", default="localhost:2379",
                        help="HOST:PORT of each member, with commas")
    parser.add_argument("--cacert", help="CA certificate; turns on TLS")
    parser.add_argument("--cert", help="client certificate")
    parser.add_argument("--key", help="key of the client certificate")
    parser.add_argument("--user", help="user that logs in with $REGISTRY_PASSWORD")
    parser.add_argument("--ttl", type=int, default=30,
                        help="seconds until a dead agent's health key disappears")
    parser.add_argument("namespace")
    parser.set_defaults(password=os.environ.get("REGISTRY_PASSWORD"))
    if folder := parser.parse_args().credentials:
        try:
            parser.set_defaults(**read_credentials(folder))
        except OSError as error:
            parser.error(str(error))
    args = parser.parse_args()
    if not all(re.fullmatch(r"[^/]+:\d+", endpoint) for endpoint in args.endpoints.split(",")):
        parser.error("each endpoint must be HOST:PORT")
    if (args.cert or args.key) and not args.cacert:
        parser.error("--cert and --key need --cacert")
    if args.user and args.password is None:
        parser.error("--user needs REGISTRY_PASSWORD in the environment")
    return args


def main() -> None:
    args = parse_arguments()
    logging.basicConfig(format="%(asctime)s %(message)s")
    threading.Thread(target=stay_registered, args=[args], daemon=True).start()
    retry(args, deque(args.endpoints.split(",")), "watch", follow)


if __name__ == "__main__":
    main()
