#!/usr/bin/python3
"""Registers a capability in the Chora registry, and prints the keys of each
capability that it depends on when they change. ../../applications.md explains it."""
import argparse
import json
import logging
import os
import random
import re
import threading
import time
import zlib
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
    limit = 1.0
    while True:
        start = time.monotonic()
        try:
            with connect(args, endpoints[0]) as client:
                return task(client)
        except (grpc.RpcError, etcd3.exceptions.Etcd3Exception, Lost) as error:
            if time.monotonic() - start > 60:  # The task has worked, so this is a new outage.
                limit = 1.0
            pause = random.uniform(0, limit)  # Agents that fail together must not retry together.
            logging.warning("%s: %s (at %s); retrying in %.3f s",
                            name, describe(error), endpoints[0], pause)
        endpoints.rotate(-1)
        time.sleep(pause)
        # The longest pause must leave time to renew the lease.
        limit = min(2 * limit, max(args.ttl / 6, 1), TIMEOUT_SECONDS)


def describe(error: Exception) -> str:
    """Returns the server's message, which etcd3's own exceptions hide."""
    cause = error.__context__ or error
    return str(cause.details() if isinstance(cause, grpc.Call) else error)


def stay_registered(args: argparse.Namespace, endpoints: deque[str]) -> None:
    """Keeps its lease through every error, and registers again only when the cluster
    reports that the lease is gone."""
    key = f"{CAPABILITIES}{args.namespace}/health"
    while True:
        lease = retry(args, endpoints, "register", partial(register, args=args))
        retry(args, endpoints, "renew", partial(renew, key=key, lease=lease))
        logging.warning("the lease is gone; registering again")


def register(client: Etcd3Client, args: argparse.Namespace) -> Lease:
    """Publishes the capability, and returns a new lease. It writes no key that agents share."""
    prefix = f"{CAPABILITIES}{args.namespace}/"
    fields = {
        "metadata": {"dc_identifier": args.namespace, "dc_title": "Example",
                     "dc_description": "An agent in Python"},
        "type": "service",
        "version": "1.0.0",
        "dependencies": args.dependencies,
    }
    puts = [client.transactions.put(prefix + name, json.dumps(value))
            for name, value in fields.items()]
    client.transaction(compare=[], success=puts, failure=[])
    return client.lease(args.ttl)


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


def stay_current(args: argparse.Namespace, endpoints: deque[str], prefix: str) -> None:
    try:
        retry(args, endpoints, f"watch {prefix}", partial(follow, prefix=prefix))
    except Exception:
        logging.exception("watch failed")
        os._exit(1)  # sys.exit() would end only this thread.


def follow(client: Etcd3Client, prefix: str) -> None:
    """Lists the prefix, and keeps that view current until the watch fails.

    It avoids watch_prefix(), which cannot require a leader or report a refused watch.
    """
    listing = client.get_prefix_response(prefix)
    view = {kv.key: kv.value for kv in listing.kvs}
    changed(prefix, view, listing.header.revision)
    request = etcdrpc.WatchRequest(create_request=etcdrpc.WatchCreateRequest(
        key=prefix.encode(), range_end=etcd3.utils.increment_last_byte(prefix.encode()),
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
            changed(prefix, view, response.events[-1].kv.mod_revision)
    raise Lost("the watch was closed")


def changed(prefix: str, view: dict[bytes, bytes], revision: int) -> None:
    """The place for the application's own work. Each prefix has its own thread."""
    keys = {key.decode(errors="replace"): value.decode(errors="replace")
            for key, value in view.items()}
    line = {"revision": revision, "keys": keys}
    if prefix != CAPABILITIES:
        line["prefix"] = prefix
    print(json.dumps(line) + "\n", end="", flush=True)  # One write keeps the line whole.


def read_credentials(folder: Path) -> dict[str, str]:
    """Returns the settings in a folder from `chorad app add`."""
    def line(name: str) -> str:
        return (folder / name).read_text(encoding="utf-8-sig").rstrip("\n")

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
    parser.add_argument("--dependencies", type=re.compile("[^,]+").findall, default=[],
                        help="namespaces to watch instead of its own, with commas")
    parser.add_argument("--watch-all", action="store_true",
                        help="print the whole registry after each change; does not scale")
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
    endpoints = deque(args.endpoints.split(","))
    endpoints.rotate(-zlib.crc32(args.namespace.encode()))  # Spread a fleet over the members.
    prefixes = [f"{CAPABILITIES}{name}/" for name in args.dependencies or [args.namespace]]
    for prefix in [CAPABILITIES] if args.watch_all else prefixes:
        threading.Thread(target=stay_current, args=[args, endpoints.copy(), prefix],
                         daemon=True).start()
    stay_registered(args, endpoints)


if __name__ == "__main__":
    main()
