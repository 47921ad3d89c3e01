# SPDX-License-Identifier: Apache-2.0
"""Runs moto's server, with corrections for concurrent SQS clients.

moto changes a queue without a lock, so it can lose a message or deliver it twice. It also
misjudges which FIFO groups are locked: a long poll misses changes, a group whose messages
all time out resumes at the last one, and a late extension hides a message without locking
its group. And it forgets a deduplication ID when the message is deleted, while SQS
remembers it for five minutes.

It is also made fast enough for deep queues, at the price of ignoring retention periods.
"""

import collections
import functools
import logging
import os
import secrets
import select
import threading
import time

import flask
from moto import server
from moto.sqs import models

lock = threading.RLock()
changed = collections.defaultdict(lambda: threading.Condition(lock))  # by queue name
receive_once = models.SQSBackend.receive_message
add_message = models.Queue.add_message


def clock():
    return time.time() * 1000


def atomic(change):
    def locked(self, queue_name, *args, **kwargs):
        with lock:
            changed[queue_name].notify_all()
            return change(self, queue_name, *args, **kwargs)

    return locked


def short_poll(self, queue_name, count, *args):
    now = clock()
    models.unix_time_millis = lambda: now  # no message may time out during the scan
    try:
        queue = self.get_queue(queue_name)
        pending = queue.pending_messages
        pending -= {message for message in pending if message.visible}
        if queue.fifo_queue:
            pending |= {message for message in queue._messages if not message.visible}
        return receive_once(self, queue_name, count, 0, *args)
    finally:
        models.unix_time_millis = clock


def is_dropped():
    if "DROP_CLOSED_POLLS" not in os.environ:
        return False
    connection = select.poll()
    connection.register(flask.request.environ["werkzeug.socket"], select.POLLIN)
    return bool(connection.poll(0))  # the request has been read, so this is the end of the stream


def long_poll(self, queue_name, count, wait_seconds, *args):
    deadline = time.monotonic() + wait_seconds
    with lock:
        while not is_dropped():
            messages = short_poll(self, queue_name, count, *args)
            if messages or time.monotonic() >= deadline:
                return messages
            changed[queue_name].wait(0.1)  # nothing signals a timeout or the end of a delay
    return []


def add_unless_duplicate(queue: models.Queue, message: models.Message) -> None:
    if queue.fifo_queue and message.deduplication_id:
        expiries: dict[str, float] = vars(queue).setdefault("deduplication_expiries", {})
        now = time.monotonic()
        if now < expiries.get(message.deduplication_id, now):
            return
        expiries[message.deduplication_id] = now + models.DEDUPLICATION_TIME_IN_SECONDS
    add_message(queue, message)


def uncached(call):
    def refreshed(self, queue_name, *args):
        with lock:
            vars(self.get_queue(queue_name)).pop("attributes", None)
            return call(self, queue_name, *args)

    return refreshed


# moto counts a queue's messages several times for each one that it sends or receives, which
# takes minutes for 2,000 messages. The counts are needed only when a client asks.
models.Queue.attributes = functools.cached_property(models.Queue.attributes.fget)
models.Queue.attributes.__set_name__(models.Queue, "attributes")
for name in ("get_queue_attributes", "set_queue_attributes"):
    setattr(models.SQSBackend, name, uncached(getattr(models.SQSBackend, name)))
models.SQSBackend.is_message_valid_based_on_retention_period = lambda *_: True
# These take most of the remaining time.
models.generate_receipt_handle = secrets.token_hex
dispatcher = server.DomainDispatcherApplication
dispatcher.get_backend_for_host = functools.cache(dispatcher.get_backend_for_host)

models.Queue.add_message = add_unless_duplicate
models.SQSBackend.receive_message = long_poll
for single in ("send_message", "delete_message", "change_message_visibility"):
    for name in (single, single + "_batch"):
        setattr(models.SQSBackend, name, atomic(getattr(models.SQSBackend, name)))
logging.getLogger("werkzeug").setLevel(logging.WARNING)
server.main()
