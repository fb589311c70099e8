"""usage: relay.py PORT

Relays loopback connections to PORT, and prints the port on which it listens.

h2spec writes a request and the frame that violates the protocol separately. A server
that completes its response in between may ignore the second frame, which h2spec reports
as a failure. The relay removes that race: it forwards the client's frames together, once
the client has stopped sending.
"""
import contextlib
import select
import socket
import sys
import threading

QUIET_S = 0.04


def forward(source, target, quiet_s):
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 16):
            while select.select([source], [], [], quiet_s)[0]:
                try:
                    more = source.recv(1 << 16)
                except ConnectionResetError:
                    break
                if not more:
                    break
                data += more
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_WR)


def relay(client):
    with client, socket.create_connection(("127.0.0.1", int(sys.argv[1]))) as server:
        responses = threading.Thread(target=forward, args=(server, client, 0))
        responses.start()
        forward(client, server, QUIET_S)
        responses.join()


with socket.create_server(("127.0.0.1", 0)) as listener:
    print(listener.getsockname()[1], flush=True)
    while True:
        threading.Thread(target=relay, args=(listener.accept()[0],), daemon=True).start()
