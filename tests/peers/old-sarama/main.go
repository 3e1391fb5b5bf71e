// Command old-sarama runs the scenarios of python/exchange.py with a release of sarama that predates Kafka 0.11.
// PEER_KAFKA_VERSION selects the request versions and the message format; the client's own default is 0.8.2.
package main

import (
	"fmt"
	"log"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/Shopify/sarama"
)

const (
	batchRecords = 50
	fetchBytes   = 16384
	committed    = 10
	patience     = time.Minute
)

var versions = map[string]sarama.KafkaVersion{
	"": sarama.V0_8_2_0, "0.8.2": sarama.V0_8_2_0, "0.9.0": sarama.V0_9_0_0, "0.10.2": sarama.V0_10_2_0,
}

var codecs = map[string]sarama.CompressionCodec{
	"none": sarama.CompressionNone, "gzip": sarama.CompressionGZIP, "snappy": sarama.CompressionSnappy, "lz4": sarama.CompressionLZ4,
}

type entry struct {
	offset, timestamp int64
	key, value        []byte
}

// A topic with the records that each of its partitions should have.
type topic struct {
	client  sarama.Client
	name    string
	entries [][]entry
}

func main() {
	sarama.Logger = log.New(os.Stderr, "sarama: ", 0)
	for _, name := range os.Args[4:] {
		action, codec, _ := strings.Cut(name, "-")
		if err := scenario(action, codec); err != nil {
			fmt.Println("fail", name, err)
		} else {
			fmt.Println("ok", name)
		}
	}
}

func scenario(action, codec string) error {
	version, known := versions[os.Getenv("PEER_KAFKA_VERSION")]
	if !known {
		return fmt.Errorf("PEER_KAFKA_VERSION must be 0.8.2, 0.9.0 or 0.10.2")
	}
	config := sarama.NewConfig()
	config.Version = version
	config.Metadata.Retry.Max = 40
	config.Producer.Compression = codecs[codec]
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Flush.Frequency = 50 * time.Millisecond
	config.Consumer.Fetch.Default = fetchBytes
	config.Consumer.MaxWaitTime = 100 * time.Millisecond
	config.Consumer.Return.Errors = true
	client, err := sarama.NewClient([]string{os.Args[1]}, config)
	if err != nil {
		return err
	}
	defer client.Close()
	t := topic{client: client, name: os.Args[3] + codec}
	if err := t.load(os.Args[2]); err != nil {
		return err
	}
	actions := map[string]func(int32) error{
		"write":      t.write,
		"read":       func(partition int32) error { return t.read(partition, sarama.OffsetOldest, 0, false) },
		"timestamps": func(partition int32) error { return t.read(partition, sarama.OffsetOldest, 0, true) },
		"commit":     t.commit,
		"resume":     t.resume,
	}
	if actions[action] == nil {
		return fmt.Errorf("unknown action %s", action)
	}
	for partition := range t.entries {
		if err := actions[action](int32(partition)); err != nil {
			return fmt.Errorf("partition %d: %w", partition, err)
		}
	}
	return nil
}

func (t *topic) load(path string) error {
	partitions, err := t.client.Partitions(t.name)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	file, err := os.Stat(path)
	if err != nil {
		return err
	}
	t.entries = make([][]entry, len(partitions))
	for _, row := range strings.Split(strings.TrimSuffix(string(text), "\n"), "\n") {
		fields := strings.SplitN(row, "\t", 3)
		n, err := strconv.Atoi(fields[0])
		if err != nil {
			return err
		}
		e := entry{int64(n / len(partitions)), file.ModTime().Unix()*1000 - int64(n%7), []byte(fields[1]), []byte(fields[2])}
		if n%10 == 3 {
			e.key = nil
		}
		if n%100 == 7 {
			e.value = nil
		}
		t.entries[n%len(partitions)] = append(t.entries[n%len(partitions)], e)
	}
	return nil
}

func (t *topic) write(partition int32) error {
	producer, err := sarama.NewSyncProducer([]string{os.Args[1]}, t.client.Config())
	if err != nil {
		return err
	}
	defer producer.Close()
	for batch := range slices.Chunk(t.entries[partition], batchRecords) {
		var messages []*sarama.ProducerMessage
		for _, e := range batch {
			messages = append(messages, &sarama.ProducerMessage{
				Topic: t.name, Partition: partition, Timestamp: time.UnixMilli(e.timestamp),
				Key: sarama.ByteEncoder(e.key), Value: sarama.ByteEncoder(e.value),
			})
		}
		if err := producer.SendMessages(messages); err != nil {
			return err
		}
		for n, message := range messages {
			if message.Offset != batch[n].offset {
				return fmt.Errorf("offset %d was acknowledged as %d", batch[n].offset, message.Offset)
			}
		}
	}
	return nil
}

// read consumes from start, and expects the entries from the offset first on.
func (t *topic) read(partition int32, start, first int64, timestamps bool) error {
	consumer, err := sarama.NewConsumerFromClient(t.client)
	if err != nil {
		return err
	}
	defer consumer.Close()
	reader, err := consumer.ConsumePartition(t.name, partition, start)
	if err != nil {
		return err
	}
	defer reader.Close()
	for _, wanted := range t.entries[partition][first:] {
		select {
		case message := <-reader.Messages():
			found := entry{message.Offset, wanted.timestamp, message.Key, message.Value}
			if timestamps {
				found.timestamp = message.Timestamp.UnixMilli()
			}
			if !reflect.DeepEqual(found, wanted) {
				return fmt.Errorf("read %s instead of %s", found, wanted)
			}
		case err := <-reader.Errors():
			return err
		case <-time.After(patience):
			return fmt.Errorf("timed out waiting for offset %d", wanted.offset)
		}
	}
	return nil
}

func (e entry) String() string {
	return fmt.Sprintf("(offset %d, timestamp %d, key %q, value %q)", e.offset, e.timestamp, e.key, e.value)
}

// withOffsets passes the group's offset manager for a partition to use. Closing the manager waits until marked offsets are committed.
func (t *topic) withOffsets(partition int32, use func(sarama.PartitionOffsetManager)) error {
	group, err := sarama.NewOffsetManagerFromClient(t.name, t.client)
	if err != nil {
		return err
	}
	defer group.Close()
	offsets, err := group.ManagePartition(t.name, partition)
	if err != nil {
		return err
	}
	use(offsets)
	return offsets.Close()
}

func (t *topic) commit(partition int32) error {
	return t.withOffsets(partition, func(offsets sarama.PartitionOffsetManager) { offsets.MarkOffset(committed+int64(partition), "") })
}

func (t *topic) resume(partition int32) error {
	var next int64
	if err := t.withOffsets(partition, func(offsets sarama.PartitionOffsetManager) { next, _ = offsets.NextOffset() }); err != nil {
		return err
	}
	if next != committed+int64(partition) {
		return fmt.Errorf("the committed offset is %d", next)
	}
	return t.read(partition, next, next, false)
}
