"""Holds leases and watches with Python's etcd3: workload.py TTL NAME=HOST:PORT...

SIGUSR1 and SIGUSR2 each start a wave of calls. Every probe prints one JSON line when it starts
and one when it ends. The test checks the leases itself.
"""

import json
import os
import queue
import signal
import sys
import threading
import time

import etcd3
import grpc

WAVES = [signal.SIGUSR1, signal.SIGUSR2]
ERRORS = (etcd3.Etcd3Exception, grpc.RpcError)


def emit(line):
    os.write(1, f"{line}\n".encode())


def connect(address, timeout=None):
    host, port = address.split(":")
    return etcd3.client(host, port, timeout=timeout, grpc_options=[
        ("grpc.enable_http_proxy", 0), ("grpc.max_reconnect_backoff_ms", 1000)])


def spawn(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


def describe(error):
    cause = error.__context__ or error
    return f"{cause.code().name}: {cause.details()}" if isinstance(cause, grpc.Call) else repr(error)


def start_probe(name, function, *args):
    """The function returns the fields of its outcome."""
    def run():
        start = time.time_ns()
        fields = function(*args)
        emit(json.dumps({"name": name, "start": start, "end": time.time_ns(), **fields}))

    emit(json.dumps({"name": name, "pending": True, "error": "no result", "end": time.time_ns()}))
    spawn(run)


def set_up(function, *args, **options):
    """Repeats a call that an election has interrupted."""
    while True:
        try:
            return function(*args, **options)
        except ERRORS as error:
            emit(describe(error))
            time.sleep(0.1)


def renew(lease):
    while True:
        time.sleep(2)
        try:
            lease.refresh()
        except ERRORS:
            pass


def watch(client, responses):
    """Expects every version of the key once, in order."""
    version = 0
    while True:
        response = responses.get()
        if isinstance(response, Exception):
            # Otherwise etcd3 reopens its stream in a busy loop.
            client.close()
            return {"error": describe(response), "streamEnd": isinstance(response, grpc.RpcError)}
        if not response.events:
            return {"error": "a response without events"}
        for event in response.events:
            version += 1
            if event.version != version:
                return {"error": f"got version {event.version} instead of {version}"}
            if event.value == b"last":
                return {}


def call(function, *args):
    try:
        function(*args)
        return {"isCall": True}
    except ERRORS as error:
        return {"isCall": True, "error": describe(error)}


def main():
    signal.pthread_sigmask(signal.SIG_BLOCK, WAVES)
    clients = {}
    for name, address in (argument.split("=") for argument in sys.argv[2:]):
        client = clients[name] = connect(address)
        lease = set_up(connect(address, timeout=5).lease, int(sys.argv[1]))
        spawn(renew, lease)
        set_up(client.put, f"{name}/python", "", lease=lease)
        for key in "busy", "quiet":
            watcher, responses = connect(address), queue.Queue()
            watcher.add_watch_callback(key, responses.put)
            start_probe(f"{name}: Python {key} watch", watch, watcher, responses)
    emit("ready")
    while True:
        wave = WAVES.index(signal.sigwait(WAVES))
        for name, client in clients.items():
            prefix = f"{name}: {('early', 'late')[wave]} Python"
            start_probe(f"{prefix} put", call, client.put, "call", "")
            start_probe(f"{prefix} read", call, client.get, "call")
        emit(f"wave {wave}")


if __name__ == "__main__":
    main()
