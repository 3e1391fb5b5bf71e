package main

import (
	"context"
	"time"

	"github.com/segmentio/kafka-go"
)

func init() {
	steps["create"] = func(topic string) {
		connection := must(kafka.Dial("tcp", plainAddress))
		defer connection.Close()
		check(connection.CreateTopics(kafka.TopicConfig{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}))
	}
	steps["produce"] = func(topic string) { produce(plainAddress, topic, kafka.DefaultDialer) }
	steps["consume"] = func(topic string) { consume(plainAddress, topic, kafka.DefaultDialer) }
}

func produce(address, topic string, dialer *kafka.Dialer) {
	writer := kafka.NewWriter(kafka.WriterConfig{Brokers: []string{address}, Topic: topic, Dialer: dialer})
	var messages []kafka.Message
	for _, value := range numbers() {
		messages = append(messages, kafka.Message{Value: []byte(value)})
	}
	check(writer.WriteMessages(context.Background(), messages...))
	check(writer.Close())
}

func consume(address, topic string, dialer *kafka.Dialer) {
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: []string{address}, Topic: topic, GroupID: topic, Dialer: dialer, MinBytes: 1, MaxBytes: 1 << 20, MaxWait: time.Second,
	})
	var values []string
	for len(values) < count {
		// In a group, ReadMessage also commits.
		values = append(values, string(must(reader.ReadMessage(context.Background())).Value))
	}
	check(reader.Close())
	expectNumbers(values)
}
