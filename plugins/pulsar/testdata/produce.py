# SPDX-License-Identifier: Apache-2.0
"""Publishes with Pulsar's Python client for schema_test.go.

Usage: produce.py URL TOPIC KIND...

Each kind is one message from a producer of its own.
"""

import sys
from enum import Enum

import pulsar
from pulsar import schema


class State(Enum):
    NEW = 1
    PAID = 2


class Address(schema.Record):
    city = schema.String()


def first() -> schema.Record:
    class Order(schema.Record):
        id = schema.String()
        qty = schema.Integer()
        cents = schema.Long()

    return Order(id="first", qty=2, cents=300)


def second() -> schema.Record:
    class Order(schema.Record):
        id = schema.String()
        discount = schema.Integer(required_default=True)
        qty = schema.Integer()
        cents = schema.Long()

    return Order(id="second", discount=50, qty=2, cents=300)


def rich() -> schema.Record:
    class Order(schema.Record):
        note = schema.String()
        id = schema.String(required=True)
        qty = schema.Integer(default=2, required_default=True)
        cents = schema.Long(required=True)
        state = State
        tags = schema.Array(schema.String())
        address = Address()

    return Order(id="rich", cents=300, state=State.PAID, tags=["a"], address=Address(city="Oslo"))


RECORDS = {"first": first, "second": second, "rich": rich}
FORMATS = {"avro": schema.AvroSchema, "json": schema.JsonSchema}


def main(url: str, topic: str, kinds: list[str]) -> None:
    client = pulsar.Client(url, logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
    for kind in kinds:
        encoding, name = kind.split(":")
        record = RECORDS[name]()
        client.create_producer(topic, schema=FORMATS[encoding](type(record))).send(record)
    client.close()


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], sys.argv[3:])
