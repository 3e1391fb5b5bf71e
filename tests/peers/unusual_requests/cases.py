"""An ordinary request for each API, and the unusual requests that differ from it in one field."""

import struct

NIL = bytes(16)


def one_record():
    body = struct.pack(">hiqqqhii", 0, 0, -1, -1, -1, -1, -1, 1) + b"\x0e\0\0\0\x01\x02x\0"
    crc = 0xFFFFFFFF
    for byte in body:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return struct.pack(">qiibI", 0, len(body) + 9, -1, 2, crc ^ 0xFFFFFFFF) + body


# The values of fields, by name. A list gets one such element. "#" stands for the number of the case, which keeps cases apart.
COMMON = {
    "Name": "t", "Topic": "t", "ResourceType": 2, "ResourceName": "t", "Groups": "g", "Value": "99999", "RackId": "r",
    "MemberId": "", "GroupInstanceId": None, "InstanceId": None, "Replicas": 1, "BrokerIds": 1, "Records": one_record(),
    "TimeoutMs": 30000, "SessionTimeoutMs": 600000, "RebalanceTimeoutMs": 1000, "TransactionTimeoutMs": 600000,
}
ACL = {"ResourcePatternType": 3, "PatternType": 3, "Principal": "User:a", "Host": "*", "Operation": 3, "PermissionType": 3}
FILTER = ACL | {name + "Filter": value for name, value in (COMMON | ACL).items()}
SHARE = {"GroupId": "f#", "MemberId": "AAAAAAAAAAAAAAAAAAAAAg", "AcknowledgementBatches": [], "ForgottenTopicsData": []}
EMPTY_FOR_STREAMS = "ActiveTasks StandbyTasks WarmupTasks SourceTopicRegex StateChangelogTopics RepartitionSinkTopics RepartitionSourceTopics CopartitionGroups"
OWN = {
    "AlterClientQuotas": {"EntityType": "user", "Key": "producer_byte_rate", "Value": 1e6},
    "AlterConfigs": {"Name": "retention.ms"},
    "AlterPartitionReassignments": {"AllowReplicationFactorChange": True},
    "AlterShareGroupOffsets": {"GroupId": "shared"},
    "AlterUserScramCredentials": {"Mechanism": 1, "Iterations": 4096, "SaltedPassword": b"x" * 32, "Deletions": []},
    "ConsumerGroupHeartbeat": {"GroupId": "c#", "MemberId": "m", "TopicPartitions": [], "ServerAssignor": "uniform", "SubscribedTopicRegex": None},
    "CreateAcls": ACL,
    "CreatePartitions": {"Count": 3, "ValidateOnly": True, "Name": "growing"},
    "CreateTopics": {"Name": "n#", "NumPartitions": 1, "ReplicationFactor": 1, "Assignments": [], "Configs.Name": "retention.ms"},
    "DeleteAcls": FILTER | {"ResourceNameFilter": "unknown"},
    "DeleteGroups": {"GroupsNames": "unknown"},
    "DeleteShareGroupOffsets": {"GroupId": "shared", "TopicName": "unknown"},
    "DeleteTopics": {"Name": "unknown", "TopicNames": "unknown", "TopicId": NIL},
    "DescribeAcls": FILTER | {"ResourceNameFilter": "unknown"},
    "DescribeClientQuotas": {"EntityType": "user"},
    "DescribeConfigs": {"ConfigurationKeys": "retention.ms"},
    "DescribeProducers": {"Name": "growing"},
    "DescribeQuorum": {"TopicName": "__cluster_metadata"},
    "DescribeShareGroupOffsets": {"GroupId": "shared"},
    "DescribeTopicPartitions": {"Cursor": None},
    "Fetch": {"ForgottenTopicsData": [], "SessionEpoch": -1, "ReplicaId": -1, "MaxBytes": 9999, "PartitionMaxBytes": 9999},
    "FindCoordinator": {"CoordinatorKeys": "g"},
    "IncrementalAlterConfigs": {"Name": "retention.ms"},
    "InitProducerId": {"TransactionalId": "i#", "ProducerId": -1, "ProducerEpoch": -1},
    "JoinGroup": {"GroupId": "j#", "ProtocolType": "consumer"},
    "ListConfigResources": {"ResourceTypes": 4},
    "ListGroups": {"StatesFilter": "Empty", "TypesFilter": "share"},
    "ListOffsets": {"Timestamp": -1, "ReplicaId": -1},
    "ListTransactions": {"StateFilters": "Empty", "ProducerIdFilters": [], "TransactionalIdPattern": "unknown"},
    "Metadata": {"TopicId": NIL},
    "OffsetDelete": {"PartitionIndex": 1},
    "OffsetFetch": {"MemberId": None, "MemberEpoch": -1},
    "Produce": {"TransactionalId": None, "Acks": 1},
    "ShareAcknowledge": SHARE | {"ShareSessionEpoch": 1},
    "ShareFetch": SHARE | {"MaxRecords": 5, "BatchSize": 5, "MaxBytes": 999},
    "ShareGroupHeartbeat": {"GroupId": "s#", "MemberId": "m", "SubscribedTopicNames": "unknown"},
    "StreamsGroupHeartbeat": {"GroupId": "r#", "MemberId": "m", "TaskOffsets": None, "TaskEndOffsets": None}
    | dict.fromkeys(EMPTY_FOR_STREAMS.split(), []),
    "UpdateFeatures": {"Feature": "group.version", "MaxVersionLevel": 1, "ValidateOnly": True},
    "WriteTxnMarkers": {"PartitionIndexes": 1, "ProducerId": 999999},
}


def ordinary(schema, parent, known, number):
    """Returns the ordinary value of a struct. `known` has the values of entities, such as the id of the topic."""
    own = OWN.get(schema.message["name"].removesuffix("Request"), {})
    result = {}
    for field in schema.members(parent):
        name = field["name"]
        value = own.get(f"{parent['name']}.{name}", own.get(name, ...))
        if value is ... and schema.members(field):
            value = ordinary(schema, field, known, number)
        elif value is ...:
            value = COMMON.get(name, known.get(name.removeprefix("V3AndBelow"), plain(field, known)))
        if isinstance(value, str):
            value = value.replace("#", str(number))
        result[name] = [value] if field["type"].startswith("[]") and value not in (None, []) else value
    return result


def plain(field, known):
    text = {"topicName": "t", "groupId": "g", "transactionalId": "x"}.get(field.get("entityType"), "a")
    values = {"string": text, "uuid": known["TopicId"], "bytes": b"abc", "records": b"", "bool": False}
    kind = field["type"].lstrip("[]")
    return values[kind] if kind in values else int(str(field.get("default", 0)).replace("null", "0"), 0)


def changes(schema, parent, value):
    """Yields the path of a field, the name of an unusual change, and the struct with that change."""
    for field in schema.members(parent):
        name = field["name"]
        old = value[name]
        for change, new in replacements(schema, field, old).items():
            if new != old:
                yield name, change, value | {name: new}
        if old and schema.members(field):
            is_list = isinstance(old, list)
            for path, change, new in changes(schema, field, old[0] if is_list else old):
                yield f"{name}.{path}", change, value | {name: [new] if is_list else new}


def replacements(schema, field, old):
    kind = field["type"]
    found = {"null": None} if schema.is_nullable(field) else {}
    if kind.startswith("[]"):
        found |= {"empty": [], "twice": old and old + old}
    by_kind = {
        "[]string": {"blank": [""]}, "string": {"blank": ""}, "bytes": {"blank": b""}, "records": {"blank": b""},
        "uuid": {"blank": NIL}, "bool": {"flipped": not old}, "int8": {"odd": 99},
    }
    return found | by_kind.get(kind, {})
