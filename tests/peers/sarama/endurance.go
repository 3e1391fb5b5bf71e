package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/IBM/sarama"
)

const (
	partitions = 3
	patience   = 2 * time.Minute
)

// diary records what the client saw while brokers were killed.
type diary struct {
	sync.Mutex
	faults []string
	// The offset after the last record read, by partition.
	following [partitions]int64
}

func (d *diary) fault(format string, values ...any) {
	d.Lock()
	defer d.Unlock()
	d.faults = append(d.faults, fmt.Sprintf(format, values...))
}

func (d *diary) read() (sum int64) {
	d.Lock()
	defer d.Unlock()
	for _, next := range d.following {
		sum += next
	}
	return sum
}

func (*diary) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*diary) Cleanup(sarama.ConsumerGroupSession) error { return nil }

// ConsumeClaim registers each record. Records may be delivered again, but none may be skipped.
func (d *diary) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		d.Lock()
		next := d.following[message.Partition]
		if message.Offset > next {
			d.faults = append(d.faults, fmt.Sprintf("partition %d: offset %d follows %d", message.Partition, message.Offset, next-1))
		}
		d.following[message.Partition] = max(next, message.Offset+1)
		d.Unlock()
		session.MarkMessage(message, "")
	}
	return nil
}

// endure produces and consumes while brokers are killed. It writes the same files as `endurance.py ship`.
func endure(bootstrap, topic, directory string) {
	config := settings(sarama.V2_8_0_0)
	config.Producer.Idempotent = true
	config.Net.MaxOpenRequests = 1
	config.Producer.Partitioner = sarama.NewManualPartitioner
	// By default it gives up after 0.3 seconds, before any cluster can elect a new leader.
	config.Producer.Retry.Max = 1_000
	config.Metadata.Retry.Max = 1_000
	seeds, d := strings.Split(bootstrap, ","), &diary{}
	ctx, stop := context.WithCancel(context.Background())
	var reading sync.WaitGroup
	reading.Add(1)
	go func() {
		defer reading.Done()
		d.follow(ctx, seeds, config, topic)
	}()
	sent := d.ship(seeds, config, topic, directory)
	for end := time.Now().Add(patience); d.read() < sent && time.Now().Before(end); {
		time.Sleep(20 * time.Millisecond)
	}
	stop()
	reading.Wait()
	if read := d.read(); read < sent {
		d.fault("only %d records were read", read)
	}
	fmt.Printf("sent %d, read %d\n", sent, d.read())
	for _, fault := range d.faults[:min(10, len(d.faults))] {
		fmt.Println("fault", fault)
	}
	if len(d.faults) > 0 {
		os.Exit(1)
	}
}

func (d *diary) ship(seeds []string, config *sarama.Config, topic, directory string) (number int64) {
	producer, err := sarama.NewAsyncProducer(seeds, config)
	if err != nil {
		panic(err)
	}
	acked, err := os.OpenFile(filepath.Join(directory, "acked"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		panic(err)
	}
	defer acked.Close()
	var answers sync.WaitGroup
	answers.Add(2)
	go func() {
		defer answers.Done()
		for message := range producer.Successes() {
			fmt.Fprintf(acked, "%s\n", message.Key)
		}
	}()
	go func() {
		defer answers.Done()
		for failed := range producer.Errors() {
			d.fault("record %s: %v", failed.Msg.Key, failed.Err)
		}
	}()
	for ; ; number++ {
		if _, err := os.Stat(filepath.Join(directory, "stop")); err == nil {
			break
		}
		text := sarama.StringEncoder(fmt.Sprintf("%08d", number))
		producer.Input() <- &sarama.ProducerMessage{Topic: topic, Partition: int32(number % partitions), Key: text, Value: text}
		time.Sleep(5 * time.Millisecond)
	}
	producer.AsyncClose()
	answers.Wait()
	if err := os.WriteFile(filepath.Join(directory, "sent"), fmt.Append(nil, number), 0o644); err != nil {
		panic(err)
	}
	return number
}

func (d *diary) follow(ctx context.Context, seeds []string, config *sarama.Config, topic string) {
	group, err := sarama.NewConsumerGroup(seeds, topic, config)
	if err != nil {
		panic(err)
	}
	defer group.Close()
	for ctx.Err() == nil {
		// Consume returns at each rebalance and when a broker dies, and must then be called again.
		if err := group.Consume(ctx, []string{topic}, d); err != nil {
			time.Sleep(100 * time.Millisecond)
		}
	}
}
