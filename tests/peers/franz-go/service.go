package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// serve is a typical service. It takes the same arguments and writes the same files as `service.py`.
func serve(bootstrap, topic, groupID, directory string) {
	acked, consumed := create(filepath.Join(directory, "acked")), create(filepath.Join(directory, "read"))
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(bootstrap, ",")...),
		kgo.ConsumerGroup(groupID),
		kgo.ConsumeTopics(topic),
		kgo.HeartbeatInterval(500*time.Millisecond),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
	)
	if err != nil {
		panic(err)
	}
	for number := 0; !exists(filepath.Join(directory, "stop")); number++ {
		value := fmt.Appendf(nil, "%s-%d", filepath.Base(directory), number)
		if err := client.ProduceSync(context.Background(), &kgo.Record{Topic: topic, Key: value, Value: value}).FirstErr(); err != nil {
			panic(err)
		}
		fmt.Fprintf(acked, "%s\n", value)
		consumeOnce(client, consumed)
		time.Sleep(130 * time.Millisecond)
	}
	client.Close()
}

// consumeOnce registers the records that have arrived, and commits them before it allows a rebalance.
func consumeOnce(client *kgo.Client, consumed *os.File) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
	defer cancel()
	defer client.AllowRebalance()
	fetches := client.PollFetches(ctx)
	fetches.EachError(func(_ string, _ int32, err error) {
		// The client rejoins by itself when the group's coordinator changes at a switch.
		var session *kgo.ErrGroupSession
		if !errors.Is(err, context.DeadlineExceeded) && !errors.As(err, &session) {
			panic(err)
		}
	})
	fetches.EachRecord(func(r *kgo.Record) { fmt.Fprintf(consumed, "%s\n", r.Value) })
	// If the commit fails, records may be read again, which the test detects.
	if err := client.CommitUncommittedOffsets(context.Background()); err != nil {
		fmt.Println("commit:", err)
	}
}

func create(path string) *os.File {
	file, err := os.Create(path)
	if err != nil {
		panic(err)
	}
	return file
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
