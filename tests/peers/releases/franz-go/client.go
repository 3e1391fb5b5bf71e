package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

var ctx = context.Background()

func init() {
	plain := kgo.SeedBrokers(plainAddress)
	steps["create"] = func(topic string) {
		client := must(kgo.NewClient(plain))
		defer client.Close()
		request := kmsg.NewPtrCreateTopicsRequest()
		request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}}
		check(kerr.ErrorForCode(must(request.RequestWith(ctx, client)).Topics[0].ErrorCode))
	}
	steps["produce"] = func(topic string) { produce(topic, plain) }
	steps["consume"] = func(topic string) { consume(topic, plain) }
	steps["transaction"] = func(topic string) {
		topic += ".transaction"
		client := must(kgo.NewClient(plain, kgo.TransactionalID(topic)))
		defer client.Close()
		check(client.BeginTransaction())
		send(client, topic, []string{"aborted"})
		check(client.EndTransaction(ctx, kgo.TryAbort))
		check(client.BeginTransaction())
		send(client, topic, numbers())
		check(client.EndTransaction(ctx, kgo.TryCommit))
		consume(topic, plain, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	steps["scram"] = func(topic string) {
		login := kgo.SASL(scram.Auth{User: "ada", Pass: "secret"}.AsSha256Mechanism())
		produce(topic+".scram", kgo.SeedBrokers(scramAddress), login)
		consume(topic+".scram", kgo.SeedBrokers(scramAddress), login)
	}
}

func produce(topic string, options ...kgo.Opt) {
	client := must(kgo.NewClient(options...))
	defer client.Close()
	send(client, topic, numbers())
}

func send(client *kgo.Client, topic string, values []string) {
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(value)})
	}
	check(client.ProduceSync(ctx, records...).FirstErr())
}

func consume(topic string, options ...kgo.Opt) {
	client := must(kgo.NewClient(append(options, kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())...))
	defer client.Close()
	var values []string
	for len(values) < count {
		fetches := client.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { panic(err) })
		fetches.EachRecord(func(record *kgo.Record) { values = append(values, string(record.Value)) })
	}
	expectNumbers(values)
	check(client.CommitUncommittedOffsets(ctx))
}
