"""The growth of costs with a broker's state: topics, partitions, groups, segments, connections and more.

Each part grows one dimension to three sizes, each four times the last, and runs its probes at each size. The exponent
is the slope of log cost over log size: 0 for a constant cost, 1 for a linear one. A cost that vanishes in the idle cost
shows as 0, and has no exponent. The target is at most 0.25 for a single request or change, and at most 1.15 for work about
everything: a start, a scrape, a list, or forming a group.

CPU time is that of all brokers; for a request or a change, it is without their idle cost. Kafka is warm for requests,
but not for changes and starts. Bytes are those of read and write calls, so they include some network traffic, and no
mapped files. Memory is the resident memory beyond that of the empty broker, divided by the size, so fixed costs inflate
it at the small sizes. For Kafka, it only shows how much of its heap the JVM has touched.

To add a dimension, derive a class from `Dimension`, and list it below.
"""

from .apis import Apis
from .clients import Acls, Connections, ProducerIds
from .clusters import Brokers, Partitions
from .coordinators import Groups, Members, ShareGroups
from .logs import DeletedTopics, LogDirs, Segments, Topics

BROKERS = ["sapwood", "kafka"]
HAS_CASES = True
ROUNDS = 1
PARTS = {
    "topics": Topics.measure,
    "apis": Apis.measure,
    "partitions": Partitions.measure,
    "groups": Groups.measure,
    "members": Members.measure,
    "acls": Acls.measure,
    "log-dirs": LogDirs.measure,
    "segments": Segments.measure,
    "connections": Connections.measure,
    "producer-ids": ProducerIds.measure,
    "share-groups": ShareGroups.measure,
    "deleted-topics": DeletedTopics.measure,
    "brokers": Brokers.measure,
}
