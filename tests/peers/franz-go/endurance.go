package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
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

// take registers a record. Records may be delivered again, but none may be skipped.
func (d *diary) take(r *kgo.Record) {
	d.Lock()
	defer d.Unlock()
	next := d.following[r.Partition]
	if r.Offset > next {
		d.faults = append(d.faults, fmt.Sprintf("partition %d: offset %d follows %d", r.Partition, r.Offset, next-1))
	}
	d.following[r.Partition] = max(next, r.Offset+1)
}

// endure produces and consumes while brokers are killed. It writes the same files as `endurance.py ship`.
func endure(bootstrap, topic, directory string) {
	seeds := kgo.SeedBrokers(strings.Split(bootstrap, ",")...)
	d := &diary{}
	ctx, stop := context.WithCancel(context.Background())
	var reading sync.WaitGroup
	reading.Add(1)
	go func() {
		defer reading.Done()
		d.follow(ctx, seeds, topic)
	}()
	sent := d.ship(seeds, topic, directory)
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

func (d *diary) ship(seeds kgo.Opt, topic, directory string) (number int64) {
	client, err := kgo.NewClient(seeds, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		panic(err)
	}
	defer client.Close()
	acked, err := os.OpenFile(filepath.Join(directory, "acked"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		panic(err)
	}
	defer acked.Close()
	for ; ; number++ {
		if _, err := os.Stat(filepath.Join(directory, "stop")); err == nil {
			break
		}
		text := fmt.Sprintf("%08d", number)
		record := &kgo.Record{Topic: topic, Partition: int32(number % partitions), Key: []byte(text), Value: []byte(text)}
		client.Produce(context.Background(), record, func(r *kgo.Record, err error) {
			if err != nil {
				d.fault("record %s: %v", r.Key, err)
				return
			}
			fmt.Fprintf(acked, "%s\n", r.Key)
		})
		time.Sleep(5 * time.Millisecond)
	}
	if err := client.Flush(context.Background()); err != nil {
		d.fault("flush: %v", err)
	}
	if err := os.WriteFile(filepath.Join(directory, "sent"), fmt.Append(nil, number), 0o644); err != nil {
		panic(err)
	}
	return number
}

func (d *diary) follow(ctx context.Context, seeds kgo.Opt, topic string) {
	start := kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())
	client, err := kgo.NewClient(seeds, kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), start)
	if err != nil {
		panic(err)
	}
	defer client.Close()
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(d.take)
	}
}
