# SPDX-License-Identifier: Apache-2.0
"""libzmq sockets, driven by JSON lines.

Each line of standard input is a command, {"do": ..., "socket": ...}. Each is
answered by one line {"answer": true, ...}, with "error" if it failed. Received
messages and monitor events are printed between answers. Frames are base64.
"""
import base64
import errno
import json
import os
import sys
import time

import zmq
from zmq.utils.monitor import recv_monitor_message

READS = {"PULL", "SUB", "XSUB", "XPUB", "ROUTER", "DEALER", "REQ", "REP", "PAIR"}
BIND_LIMIT = 60  # seconds to wait for an address that is still in use
MAX_BATCH = 1000  # messages read from one socket per poll

context = zmq.Context()
poller = zmq.Poller()
sockets = {}  # by name
monitors = {}  # monitor -> socket name


def emit(**line):
    sys.stdout.write(json.dumps(line) + "\n")


def bind(s, address):
    limit = time.monotonic() + BIND_LIMIT
    while True:
        try:
            return s.bind(address)
        except zmq.ZMQError as e:
            if e.errno != errno.EADDRINUSE or time.monotonic() > limit:
                raise
            time.sleep(0.01)


def open_socket(c):
    s = context.socket(getattr(zmq, c["kind"]))
    for name, value in (c.get("set") or {}).items():
        s.setsockopt(getattr(zmq, name), value)
    if c.get("identity"):
        s.setsockopt(zmq.IDENTITY, base64.b64decode(c["identity"]))
    for prefix in c.get("subscribe") or []:
        s.setsockopt(zmq.SUBSCRIBE, prefix.encode())
    m = s.get_monitor_socket()
    monitors[m] = c["socket"]
    poller.register(m, zmq.POLLIN)
    for address in c.get("bind") or []:
        bind(s, address)
    for address in c.get("connect") or []:
        s.connect(address)
    sockets[c["socket"]] = s
    if c["kind"] in READS:
        poller.register(s, zmq.POLLIN)
    return {"address": s.getsockopt(zmq.LAST_ENDPOINT).rstrip(b"\0").decode()}


def send(c):
    s = sockets[c["socket"]]
    s.setsockopt(zmq.SNDTIMEO, c["limit"])
    frames = [base64.b64decode(f) for f in c["frames"]]
    for _ in range(c.get("times") or 1):
        s.send_multipart(frames)
    return {}


def close(c):
    s = sockets.pop(c["socket"])
    for m in [m for m, name in monitors.items() if name == c["socket"]]:
        del monitors[m]
        poller.unregister(m)
    if s in poller:
        poller.unregister(s)
    s.disable_monitor()
    s.close(linger=c["linger"])
    return {}


def rest(c):
    """Returns once no socket has had input for c["quiet"] ms."""
    while poll(c["quiet"], sys.stdin.fileno()):
        pass
    return {}


def subscribe(c):
    sockets[c["socket"]].setsockopt(zmq.SUBSCRIBE, c["prefix"].encode())
    return {}


DO = {"open": open_socket, "send": send, "close": close, "rest": rest, "subscribe": subscribe}


def drain(s):
    """Prints a socket's pending messages or a monitor's pending events."""
    for _ in range(MAX_BATCH):
        try:
            if s in monitors:
                e = recv_monitor_message(s, zmq.NOBLOCK)
                emit(socket=monitors[s], event=zmq.Event(e["event"]).name)
            else:
                frames = s.recv_multipart(zmq.NOBLOCK)
                name = next(n for n, other in sockets.items() if other is s)
                emit(socket=name, frames=[base64.b64encode(f).decode() for f in frames])
                if s.type in (zmq.REQ, zmq.REP):
                    return  # it must send before it can receive again
        except zmq.Again:
            return


def poll(timeout, ignore=None):
    """Polls once, drains the ready sockets, and returns everything that was ready."""
    ready = [s for s, _ in poller.poll(timeout) if s != ignore]
    for s in ready:
        if isinstance(s, zmq.Socket) and not s.closed:
            drain(s)
    sys.stdout.flush()
    return ready


def main():
    stdin = sys.stdin.fileno()
    poller.register(stdin, zmq.POLLIN)
    left = b""
    while True:
        if stdin not in poll(None):
            continue
        data = os.read(stdin, 1 << 20)
        if not data:
            context.destroy(linger=0)
            return
        *lines, left = (left + data).split(b"\n")
        for line in lines:
            c = json.loads(line)
            try:
                answer = DO[c["do"]](c)
            except Exception as e:  # the test shows it
                answer = {"error": f"{type(e).__name__}: {e}"}
            emit(answer=True, **answer)
            sys.stdout.flush()


main()
