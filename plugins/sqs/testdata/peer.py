# SPDX-License-Identifier: Apache-2.0
"""Sends messages with boto3, and checks what a service forwards from IN to OUT."""

import base64
import struct
import sys

import boto3

queue_in, queue_out = sys.argv[1:]
sqs = boto3.client("sqs")


def round_trip(body, attributes):
    sqs.send_message(QueueUrl=queue_in, MessageBody=body, MessageAttributes=attributes)
    for _ in range(6):
        response = sqs.receive_message(QueueUrl=queue_out, MessageAttributeNames=["All"], WaitTimeSeconds=20)
        for message in response.get("Messages", []):
            sqs.delete_message(QueueUrl=queue_out, ReceiptHandle=message["ReceiptHandle"])
            got = message["Body"], message.get("MessageAttributes", {})
            assert got == (body, attributes), got
            return
    sys.exit(f"{body!r} did not return")


def text(value, data_type="String"):
    return {"DataType": data_type, "StringValue": value}


round_trip(" größer <&> 日本 😀\r\n", {})
round_trip(
    '{"id": 7}',
    {"Type": text("paid"), "cents": text("250", "Number"), "raw": {"DataType": "Binary", "BinaryValue": b"ab"}},
)
packed = b"".join(struct.pack(">I", len(part)) + part for part in (b"a:b", b"c"))
round_trip("AP8=", {"longshore.encoding": text("base64"), "longshore.headers": text(base64.b64encode(packed).decode())})
