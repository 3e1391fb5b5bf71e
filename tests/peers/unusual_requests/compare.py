"""Sends unusual requests of every API to Kafka and to Sapwood, and prints all differences that accepted.txt does not explain.

Usage: compare.py KAFKA-CLIENTS-JAR KAFKA-ADDRESS SAPWOOD-ADDRESS. Both brokers must be new.
"""

import pathlib
import re
import sys
import time

import cases
import wire

# Requests that change the connection or the membership of the cluster, need a login, or come only from brokers.
SKIPPED = re.compile(r"Sasl.*|Unregister.*|.*RaftVoter|.*DelegationToken|.*ShareGroupState.*")
# Kafka never answers these.
UNANSWERED = re.compile(
    r"Produce .*Records null|JoinGroup .* Protocols twice|AddPartitionsToTxn .* Transactions empty"
    r"|WriteTxnMarkers .*Topics.* twice|AlterConfigs .* Resources twice"
)
# The coordinator is loading, unavailable, elsewhere, or busy with the transaction.
TRANSIENT = re.compile(r"E(14|15|16|51)\b")


def outline(value):
    """Returns the meaning of a response: its error codes, and the lengths of its lists."""
    if isinstance(value, list):
        return "[many]" if len(value) > 4 else "[" + ",".join(sorted(map(outline, value))) + "]"
    if not isinstance(value, dict):
        return "closed" if value is None else "."
    errors = [f"E{code}" for name, code in value.items() if name.endswith("ErrorCode") and code]
    parts = [outline(part) for part in value.values() if part and isinstance(part, (list, dict))]
    return "{" + " ".join(errors + parts) + "}"


class Broker:
    def __init__(self, address, messages):
        self.connection = wire.Connection(address, messages)
        self.messages = messages
        self.known = {"TopicId": cases.NIL}
        self.number = 0
        keys = self.connection.call("ApiVersions", 0, {})["ApiKeys"]
        self.versions = {one["ApiKey"]: set(range(one["MinVersion"], one["MaxVersion"] + 1)) for one in keys}

    def ordinary(self, api, version):
        self.number += 1
        schema = wire.Schema(self.messages[api + "Request"], version)
        return schema, cases.ordinary(schema, schema.message, self.known, self.number)

    def call(self, api, version, request, retried=TRANSIENT):
        for _ in range(600):
            response = self.connection.call(api, version, request)
            if not retried.search(outline(response)):
                break
            time.sleep(0.1)
        return response

    def succeed(self, api, version, **fields):
        return self.call(api, version, self.ordinary(api, version)[1] | fields, re.compile("E"))

    def prepare(self):
        for name in ("growing", "t"):
            topic = self.ordinary("CreateTopics", 7)[1]["Topics"][0] | {"Name": name, "NumPartitions": 2}
            self.known["TopicId"] = self.succeed("CreateTopics", 7, Topics=[topic])["Topics"][0]["TopicId"]
        self.succeed("ListOffsets", 7)
        self.succeed("FindCoordinator", 3)
        self.succeed("FindCoordinator", 3, KeyType=1)
        self.succeed("OffsetCommit", 8)
        self.succeed("AlterShareGroupOffsets", 0)

    def new_producer(self):
        name = f"producer-{self.number}"
        self.known |= self.succeed("InitProducerId", 4, TransactionalId=name) | {"TransactionalId": name}

    def requests(self, api, version):
        """Returns the requests by the name of their case. Each call uses new names for groups and topics."""
        schema, request = self.ordinary(api, version)
        unusual = {f"{api} v{version} {path} {change}": new for path, change, new in cases.changes(schema, schema.message, request)}
        return {f"{api} v{version} - ordinary": request} | unusual

    def outcomes(self, api, version):
        for case in self.requests(api, version):
            if "Txn" in api:
                self.new_producer()
            if not UNANSWERED.fullmatch(case):
                yield case, outline(self.call(api, version, self.requests(api, version)[case]))


def differences(kafka, sapwood):
    """Compares the oldest and the newest common version of each API."""
    requests = [message for message in kafka.messages.values() if message["type"] == "request"]
    for message in sorted(requests, key=lambda message: message["apiKey"]):
        api, key = message["name"].removesuffix("Request"), message["apiKey"]
        common = kafka.versions.get(key, set()) & sapwood.versions.get(key, set())
        common = [version for version in common if wire.Schema(message, version).is_in(message["validVersions"])]
        if not common or SKIPPED.fullmatch(api):
            continue
        for version in sorted({min(common), max(common)}):
            for (case, theirs), (_, ours) in zip(kafka.outcomes(api, version), sapwood.outcomes(api, version)):
                if theirs != ours:
                    yield f"{case} | {theirs} | {ours}"


def main(jar, *addresses):
    messages = wire.definitions(jar)
    kafka, sapwood = (Broker(address, messages) for address in addresses)
    kafka.prepare()
    sapwood.prepare()
    lines = pathlib.Path(__file__).with_name("accepted.txt").read_text().splitlines()
    accepted = [re.compile(line) for line in lines if line and not line.startswith("#")]
    rows = [row for row in differences(kafka, sapwood) if not any(pattern.match(row) for pattern in accepted)]
    if rows:
        sys.exit("\n".join(["case | Kafka | Sapwood", *rows]))


if __name__ == "__main__":
    main(*sys.argv[1:])
