package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// share runs members of a share group. It takes the same arguments and prints the same lines as `share_worker.py`.
func share(arguments []string) {
	number := func(at int) int {
		value, _ := strconv.Atoi(arguments[at])
		return value
	}
	for range number(2) {
		client, err := kgo.NewClient(append(access(),
			kgo.SeedBrokers(strings.Split(arguments[0], ",")...),
			kgo.ShareGroup(arguments[1]),
			kgo.ConsumeTopics(arguments[1]),
			kgo.ShareMaxRecords(int32(number(4))),
			kgo.ShareMaxRecordsStrict(),
			// By default, a member that hangs closes its connection after 30 seconds, and so releases its record.
			kgo.ConnIdleTimeout(15*time.Minute),
			kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
				if !results.Ok() {
					fmt.Println("error commit", results.Error())
				}
			}),
		)...)
		if err != nil {
			panic(err)
		}
		go work(client, time.Duration(number(3))*time.Millisecond)
	}
	select {}
}

func work(client *kgo.Client, pause time.Duration) {
	types := map[byte]kgo.AckStatus{'a': kgo.AckAccept, 'l': kgo.AckRelease, 'x': kgo.AckReject}
	for ctx := context.Background(); ; client.FlushAcks(ctx) {
		fetches := client.PollFetches(ctx)
		now := time.Now().UnixMilli()
		fetches.EachError(func(_ string, _ int32, err error) { fmt.Println("error poll", err) })
		fetches.EachRecord(func(record *kgo.Record) {
			plan, _, _ := strings.Cut(string(record.Value), " ")
			letter := plan[min(int(record.DeliveryCount()), len(plan))-1]
			time.Sleep(pause)
			fmt.Printf("got %d %d %d %c\n", now, record.Offset, record.DeliveryCount(), letter)
			if letter == 'h' {
				select {}
			}
			record.Ack(types[letter])
		})
	}
}
