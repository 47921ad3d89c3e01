# SPDX-License-Identifier: Apache-2.0
"""Runs moto's server, with corrections for concurrent SQS clients.

moto changes a queue without a lock, so it can lose a message or deliver it twice. It also
misjudges which FIFO groups are locked: a long poll misses changes, and a group whose
messages all time out resumes at the last one.
"""

import collections
import logging
import threading
import time

from moto import server
from moto.sqs import models

lock = threading.RLock()
changed = collections.defaultdict(lambda: threading.Condition(lock))  # by queue name
receive_once = models.SQSBackend.receive_message
clock = models.unix_time_millis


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
        pending = self.get_queue(queue_name).pending_messages
        pending -= {message for message in pending if message.visible}
        return receive_once(self, queue_name, count, 0, *args)
    finally:
        models.unix_time_millis = clock


def long_poll(self, queue_name, count, wait_seconds, *args):
    deadline = time.monotonic() + wait_seconds
    with lock:
        while True:
            messages = short_poll(self, queue_name, count, *args)
            if messages or time.monotonic() >= deadline:
                return messages
            changed[queue_name].wait(0.1)  # nothing signals a timeout or the end of a delay


models.SQSBackend.receive_message = long_poll
for single in ("send_message", "delete_message", "change_message_visibility"):
    for name in (single, single + "_batch"):
        setattr(models.SQSBackend, name, atomic(getattr(models.SQSBackend, name)))
logging.getLogger("werkzeug").setLevel(logging.WARNING)
server.main()
