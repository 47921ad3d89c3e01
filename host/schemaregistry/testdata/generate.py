# SPDX-License-Identifier: Apache-2.0
"""Generates Avro schemas, later versions of them, and values, for differential_test.go."""

import copy
import struct
import uuid
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
PLAIN = ["boolean", "int", "long", "float", "double", "bytes", "string"]
LOGICAL = {
    "date": "int",
    "time-millis": "int",
    "time-micros": "long",
    "timestamp-millis": "long",
    "timestamp-micros": "long",
    "local-timestamp-millis": "long",
    "local-timestamp-micros": "long",
    "uuid": "string",
}
PROMOTIONS = {"int": ["long", "double"], "float": ["double"], "string": ["bytes"]}
DEFAULTS = [
    ("long", -7),
    ("string", "é"),
    (["null", "int"], None),
    ({"type": "array", "items": "boolean"}, [True]),
]


def kind_of(schema):
    return schema if isinstance(schema, str) else schema["type"]


class Generator:
    def __init__(self, rng):
        self.rng = rng
        self.defined = {}
        self.count = 0

    def name(self, prefix):
        self.count += 1
        return f"{prefix}{self.count}"

    def define(self, prefix, schema):
        schema["name"] = self.rng.choice(["a.", "b.c."]) + self.name(prefix)
        self.defined[schema["name"]] = schema
        return schema

    def record(self, depth):
        fields = [{"name": f"f{i}", "type": self.schema(depth - 1)} for i in range(self.rng.randint(1, 4))]
        record = self.define("R", {"type": "record", "fields": fields})
        if self.rng.random() < 0.1:
            fields.append({"name": "next", "type": ["null", record["name"]]})
        return record

    def twins(self):
        """Returns records that only their names tell apart."""
        fields = [{"name": "f0", "type": self.rng.choice(PLAIN)}]
        return [self.define("R", {"type": "record", "fields": copy.deepcopy(fields)}) for _ in range(2)]

    def union(self, depth):
        if self.rng.random() < 0.3:
            branches = [*self.twins(), self.record(depth)]
        else:
            # Python cannot name the branch of a value that is not a record, so those must differ in type.
            # With a later schema, it also takes the first branch that a value can be promoted to.
            choices = ["boolean", self.rng.choice(["long", "double"]), self.rng.choice(["string", "bytes"])]
            simple = self.rng.sample(choices, self.rng.randint(0, 3))
            other = self.schema(depth, unions=False)
            branches = [other, *simple] if kind_of(other) in ("record", "array", "map") else [other]
        if len(branches) == 1 or self.rng.random() < 0.5:
            branches.insert(self.rng.randint(0, len(branches)), "null")
        return branches

    def schema(self, depth, unions=True):
        kinds = ["plain", "plain", "logical", "logical", "decimal", "enum", "fixed", "reference"]
        if depth > 0:
            kinds += ["record", "array", "map"] + ["union"] * (5 if unions else 0)
        match self.rng.choice(kinds):
            case "logical":
                name = self.rng.choice(list(LOGICAL))
                return {"type": LOGICAL[name], "logicalType": name}
            case "decimal":
                decimal = {"type": "bytes", "logicalType": "decimal", "precision": 20, "scale": self.rng.randint(0, 6)}
                return self.rng.choice([decimal, None]) or self.define("F", {**decimal, "type": "fixed", "size": 9})
            case "enum":
                return self.define("E", {"type": "enum", "symbols": ["A", "B", "C"]})
            case "fixed":
                return self.define("F", {"type": "fixed", "size": self.rng.randint(1, 4)})
            case "reference" if self.defined:
                return self.rng.choice(list(self.defined))
            case "record":
                return self.record(depth)
            case "array":
                return {"type": "array", "items": self.schema(depth - 1)}
            case "map":
                return {"type": "map", "values": self.schema(depth - 1)}
            case "union":
                return self.union(depth - 1)
        return self.rng.choice(PLAIN)

    def evolve(self, schema):
        """Returns a reader's schema. Its definitions may follow their references."""
        if isinstance(schema, list):
            return self.rng.sample([self.change(branch, False) for branch in schema], len(schema))
        evolved = self.change(schema, True)
        is_record = kind_of(self.defined.get(kind_of(schema), schema)) == "record"
        # Python would not name the branch of a record that was written without a union.
        return ["null", evolved] if self.rng.random() < 0.1 and not is_record else evolved

    def change(self, schema, may_promote):
        if isinstance(schema, str):
            return self.rng.choice([schema, *PROMOTIONS.get(schema, [])]) if may_promote else schema
        schema = dict(schema)
        logical = schema.get("logicalType", "")
        if "timestamp" in logical:
            schema["logicalType"] = logical[:-6] + self.rng.choice(["millis", "micros"])
        elif logical == "time-millis" and may_promote:
            schema = self.rng.choice([schema, {"type": "long", "logicalType": "time-micros"}])
        elif logical == "decimal":
            schema["scale"] = self.rng.choice([schema["scale"], 3])
        elif schema["type"] == "enum":
            schema["symbols"] = self.rng.sample(["B", "C", "D", self.rng.choice("AE")], 4)
            schema["default"] = "D"
        elif schema["type"] == "array":
            schema["items"] = self.evolve(schema["items"])
        elif schema["type"] == "map":
            schema["values"] = self.evolve(schema["values"])
        elif schema["type"] == "record":
            schema["fields"] = self.change_fields(schema["fields"])
        if "name" in schema:
            self.evolved[schema["name"]] = schema
        return schema

    def change_fields(self, fields):
        changed = []
        for field in fields:
            new = {"name": field["name"], "type": self.evolve(field["type"])}
            if self.rng.random() < 0.2:
                new.update(name=self.name("renamed"), aliases=[field["name"]])
            if self.rng.random() < 0.85:
                changed.append(new)
        if not changed or self.rng.random() < 0.4:
            field_type, default = self.rng.choice(DEFAULTS)
            changed.append({"name": self.name("added"), "type": field_type, "default": default})
        return self.rng.sample(changed, len(changed))

    def reader(self, writer):
        self.evolved = {}
        return self.define_at_first_use(self.change(writer, False), set())

    def define_at_first_use(self, schema, seen):
        if isinstance(schema, list):
            return [self.define_at_first_use(branch, seen) for branch in schema]
        name = schema if isinstance(schema, str) else schema.get("name")
        if name in seen or (name is not None and name not in self.evolved):
            return name
        if name is not None:
            seen.add(name)
        schema = dict(self.evolved.get(name) or schema)
        for key in ("items", "values"):
            if key in schema:
                schema[key] = self.define_at_first_use(schema[key], seen)
        if "fields" in schema:
            schema["fields"] = [{**f, "type": self.define_at_first_use(f["type"], seen)} for f in schema["fields"]]
        return schema

    def integer(self, bits):
        limit = 1 << self.rng.randint(1, bits - 1)
        return self.rng.choice([-limit, limit - 1, self.rng.randrange(-limit, limit)])

    def logical_value(self, schema):
        logical = schema["logicalType"]
        micros = self.integer(55)
        if logical.endswith("millis"):
            micros -= micros % 1000
        instant = EPOCH + timedelta(microseconds=micros)
        match logical.removesuffix("-millis").removesuffix("-micros"):
            case "date":
                return date(instant.year, instant.month, instant.day)
            case "time":
                return time(instant.hour, instant.minute, instant.second, instant.microsecond)
            case "timestamp":
                return instant
            case "local-timestamp":
                return instant.replace(tzinfo=None)
            case "uuid":
                return uuid.UUID(int=self.rng.getrandbits(128))
        return Decimal(self.integer(64)).scaleb(-schema["scale"])

    def value(self, schema):
        if isinstance(schema, list):
            branch = self.rng.choice(schema)
            branch = self.defined.get(branch, branch) if isinstance(branch, str) else branch
            value = self.value(branch)
            return (branch["name"], value) if kind_of(branch) == "record" else value
        if isinstance(schema, dict) and "logicalType" in schema:
            return self.logical_value(schema)
        size = self.rng.randint(0, 3)
        match kind_of(schema):
            case "null":
                return None
            case "boolean":
                return self.rng.random() < 0.5
            case "int" | "long" as kind:
                return self.integer(32 if kind == "int" else 64)
            case "float":
                return struct.unpack("<f", self.rng.randbytes(4))[0]
            case "double":
                return self.rng.choice([-0.0, float("inf"), struct.unpack("<d", self.rng.randbytes(8))[0]])
            case "bytes":
                return self.rng.randbytes(size)
            case "fixed":
                return self.rng.randbytes(schema["size"])
            case "string":
                return "".join(self.rng.choices("a\0é語😀", k=size))
            case "enum":
                return self.rng.choice(schema["symbols"])
            case "array":
                return [self.value(schema["items"]) for _ in range(size)]
            case "map":
                return {f"é{i}": self.value(schema["values"]) for i in range(size)}
            case "record":
                return {field["name"]: self.value(field["type"]) for field in schema["fields"]}
        return self.value(self.defined[schema])
