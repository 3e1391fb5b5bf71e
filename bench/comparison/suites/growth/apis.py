"""Every API beside many topics, with a request about one item.

A tour sends each API once, in an order in which all requests succeed. The report has the median API, the worst one, and
all whose exponents exceed the target. Work that the broker defers after a change counts for a later request.
"""

import sys
import time
from statistics import median

from ... import wire
from ...loads import new_name
from ...options import fixed, scaled
from .caller import Caller, double, int8, int16, int64
from .dimension import BUSY, RECORD
from .logs import Topics

EXPONENT_MAX = 0.25
# The APIs that the tour omits, by key. Any other advertised API that it omits ends the run.
OMITTED = {
    17: "SaslHandshake needs a listener with logins",
    36: "SaslAuthenticate needs a listener with logins",
    38: "CreateDelegationToken needs a login",
    39: "RenewDelegationToken needs a login",
    40: "ExpireDelegationToken needs a login",
    41: "DescribeDelegationToken needs a login",
    57: "UpdateFeatures changes the whole cluster",
    64: "UnregisterBroker concerns all partitions of a broker",
    80: "AddRaftVoter needs another controller",
    81: "RemoveRaftVoter needs another controller",
}
TIMEOUT_MS = 60_000
# The value of a null array, in the versions before the flexible ones.
NULL = -1
TOPIC, LITERAL, ALL, ALLOW = int8(2), int8(3), int8(2), int8(3)
ELECTION_NOT_NEEDED = 84
# Partition 0 of the busy topic, and a committed offset in it.
FIRST = [(BUSY, [0])]
COMMITTED = [(BUSY, [(0, int64(0), "")])]


def records(old, new, _):
    offset = old("Produce", 0, 3, "asai", None, int16(1), TIMEOUT_MS, [(BUSY, [(0, wire.data(RECORD))])]).take(">q")
    old("Fetch", 1, 4, "iasai", -1, 0, 1, 1, int8(0), [(BUSY, [(0, int64(offset), 1)])])
    old("ListOffsets", 2, 1, "asai", -1, [(BUSY, [(0, int64(-1))])])
    old("OffsetForLeaderEpoch", 23, 0, "asa", [(BUSY, [(0, 0)])])
    new("DescribeProducers", 61, 0, "iasai", FIRST)
    old("DeleteRecords", 21, 0, "iasaiq", [(BUSY, [(0, int64(-1))])], TIMEOUT_MS)


def topics(old, new, name):
    old("CreateTopics", 19, 0, "as", [(name, 1, int16(1), [], [])], TIMEOUT_MS)
    old("CreatePartitions", 37, 0, "ias", [(name, 2, NULL)], TIMEOUT_MS, False)
    old("AlterConfigs", 33, 0, "ia", [(TOPIC, name, [("retention.ms", "3600000")])], False)
    old("IncrementalAlterConfigs", 44, 0, "ia", [(TOPIC, name, [("segment.ms", int8(0), "3600000")])], False)
    old("DescribeConfigs", 32, 0, "ia", [(TOPIC, name, NULL)])
    old("DeleteTopics", 20, 0, "as", [name], TIMEOUT_MS)
    old("Metadata", 3, 0, "aisia", [BUSY])
    old("ElectLeaders", 43, 0, "iasai", FIRST, TIMEOUT_MS, error=ELECTION_NOT_NEEDED)
    new("AlterPartitionReassignments", 45, 0, "ihsasai", TIMEOUT_MS, [(BUSY, [(0, [1])])])
    new("ListPartitionReassignments", 46, 0, "i", TIMEOUT_MS, FIRST)


def cluster(old, new, _):
    old("ApiVersions", 18, 0, "")
    new("DescribeCluster", 60, 0, "i", False)
    new("DescribeQuorum", 55, 0, "hasai", [("__cluster_metadata", [(0,)])])
    new("ListConfigResources", 74, 0, "i")
    log_dir = old("DescribeLogDirs", 35, 0, "ia", FIRST).text()
    old("AlterReplicaLogDirs", 34, 0, "iasai", [(log_dir, FIRST)])


def security(old, new, name):
    acl = (TOPIC, name, LITERAL, "User:ada", "*", ALL, ALLOW)
    old("CreateAcls", 30, 1, "ia", [acl])
    old("DescribeAcls", 29, 1, "i", *acl)
    old("DeleteAcls", 31, 1, "ia", [acl])
    old("AlterClientQuotas", 49, 0, "ia", [([("user", name)], [("producer_byte_rate", double(1e9), False)])], False)
    old("DescribeClientQuotas", 48, 0, "i", [("user", int8(0), name)], True)
    new("AlterUserScramCredentials", 51, 0, "ias", [], [(name, int8(1), 4096, "salt", "x" * 32)])
    new("DescribeUserScramCredentials", 50, 0, "ihsas", [(name,)])


def classic_group(old, _, group):
    old("FindCoordinator", 10, 0, "", group)
    joined = old("JoinGroup", 11, 0, "", group, TIMEOUT_MS, "", "bench", [("any", wire.data(b""))])
    generation, _, _, member = joined.int32(), joined.text(), joined.text(), joined.text()
    old("SyncGroup", 14, 0, "", group, generation, member, [(member, wire.data(b""))])
    old("Heartbeat", 12, 0, "", group, generation, member)
    old("OffsetCommit", 8, 2, "asai", group, generation, member, int64(-1), COMMITTED)
    old("OffsetFetch", 9, 1, "asaiqs", group, FIRST)
    old("DescribeGroups", 15, 0, "a", [group])
    old("ListGroups", 16, 0, "")
    old("LeaveGroup", 13, 0, "", group, member)
    old("OffsetDelete", 47, 0, "", group, FIRST)


def newer_groups(old, new, group):
    for epoch in 0, -1:
        new("ConsumerGroupHeartbeat", 68, 1, "i", group, "one", epoch, None, None, TIMEOUT_MS, [BUSY], None, None, [])
    new("ConsumerGroupDescribe", 69, 0, "ia", [group], False)
    old("DeleteGroups", 42, 0, "ias", [group])
    # A nullable struct begins with a byte that says whether it is present.
    topology = int8(1), (0, [("0", [BUSY], [], [], [], [], [])])
    rest = "process", int8(-1), [], None, None, False
    new("StreamsGroupHeartbeat", 88, 0, "i", group, "one", 0, 0, None, None, TIMEOUT_MS, *topology, [], [], [], *rest)
    new("StreamsGroupDescribe", 89, 0, "ia", [group], False)
    new("StreamsGroupHeartbeat", 88, 0, "i", group, "one", -1, 0, None, None, -1, int8(-1), None, None, None, *rest)
    old("DeleteGroups", 42, 0, "ias", [group])


def transactions(old, new, _):
    old("FindCoordinator", 10, 1, "i", "tour", int8(1))
    producer = old("InitProducerId", 22, 0, "i", "tour", TIMEOUT_MS).bytes(10)
    old("AddPartitionsToTxn", 24, 0, "iasai", "tour", producer, FIRST)
    old("AddOffsetsToTxn", 25, 0, "i", "tour", producer, "tour")
    old("TxnOffsetCommit", 28, 0, "iasai", "tour", "tour", producer, COMMITTED)
    new("DescribeTransactions", 65, 0, "ia", ["tour"])
    new("ListTransactions", 66, 0, "i", [], [])
    old("EndTxn", 26, 0, "i", "tour", producer, True)
    new("WriteTxnMarkers", 27, 1, "aqasai", [(int64(1), int16(0), False, FIRST, 0)])


def share_groups(old, new, group):
    described = new("DescribeTopicPartitions", 75, 0, "ia", [(BUSY,)], 2000, int8(-1))
    described.bytes(1 + len(BUSY))
    topic, member = described.bytes(16), "AAAAAAAAAAAAAAAAAAAABw"
    new("AlterShareGroupOffsets", 91, 0, "ihsasuai", group, [(BUSY, [(0, int64(0))])])
    new("ShareGroupHeartbeat", 76, 1, "i", group, member, 0, None, [BUSY])
    new("ShareFetch", 78, 1, "i", group, member, 0, 0, 1, 1 << 20, 1, 1, [(topic, [(0, [])])], [])
    new("ShareAcknowledge", 79, 1, "i", group, member, -1, [])
    new("ShareGroupDescribe", 77, 1, "ia", [group], False)
    new("DescribeShareGroupOffsets", 90, 0, "iasasuaiqi", [(group, FIRST)])
    new("ShareGroupHeartbeat", 76, 1, "i", group, member, -1, None, None)
    new("DeleteShareGroupOffsets", 92, 0, "ihsasu", group, [(BUSY,)])
    old("DeleteGroups", 42, 0, "ias", [group])
    state = f"{group}-state"
    new("InitializeShareGroupState", 83, 0, "auai", state, [(topic, [(0, 1, int64(0))])])
    new("ReadShareGroupState", 84, 0, "auai", state, [(topic, [(0, 0)])])
    new("WriteShareGroupState", 85, 0, "auai", state, [(topic, [(0, 1, 0, int64(0), [])])])
    new("ReadShareGroupStateSummary", 87, 0, "auai", state, [(topic, [(0, 0)])])
    new("DeleteShareGroupState", 86, 0, "auai", state, [(topic, [(0,)])])


def tour(state):
    """Sends every API, and returns the caller with their costs."""
    caller = Caller(state.connection, state.broker)
    for leg in records, topics, cluster, security, classic_group, newer_groups, transactions, share_groups:
        leg(caller.call, caller.call_flexible, new_name())
    return caller


def every_api(state):
    """Repeats the tour, and returns the median cost of each API."""
    # The syncs of the new topics would count as the cost of each request.
    state.meter.await_syncs()
    costs = {}
    end = time.monotonic() + scaled(20, 0)
    tours = 0
    while tours < fixed(3, 1) or time.monotonic() < end:
        tours += 1
        for name, cost in tour(state).costs:
            costs.setdefault(f"{name}, CPU us", []).append(cost * 1e6)
    medians = {name: median(all_costs) for name, all_costs in costs.items()}
    return {"the median API, CPU us": median(medians.values())} | medians


class Apis(Topics):
    unit = "topics, by API"
    # The tour uses versions that Kafka has dropped.
    skipped = ("kafka",)
    settings = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found": "true",
        "group.initial.rebalance.delay.ms": 0,
    }
    probes = [every_api]

    def open(self):
        super().open()
        # The first tour creates the internal topics.
        sent = tour(self).keys
        answer = wire.ask(self.connection, wire.API_VERSIONS, 0, b"")
        answer.int16()
        advertised = answer.list(lambda: (answer.int16(), answer.int32())[0])
        if missing := sorted(set(advertised) - sent - set(OMITTED)):
            sys.exit(f"the APIs with the keys {missing} have no probe; add them to the tour, or state a reason in OMITTED")

    @staticmethod
    def select(rows):
        typical, *names = rows
        exponent = lambda name: rows[name].get("exponent", 0)
        worst, *others = sorted(names, key=exponent, reverse=True)
        return {name: rows[name] for name in [typical, worst, *(name for name in others if exponent(name) > EXPONENT_MAX)]}
