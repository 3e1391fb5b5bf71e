package main

import (
	"context"

	"github.com/IBM/sarama"
)

func init() {
	steps["create"] = func(topic string) {
		admin := must(sarama.NewClusterAdmin([]string{plainAddress}, newConfig()))
		defer admin.Close()
		check(admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false))
	}
	steps["produce"] = func(topic string) { produce(plainAddress, topic, newConfig()) }
	steps["consume"] = func(topic string) { consume(plainAddress, topic, newConfig()) }
}

// newConfig selects the newest request versions that the release knows.
func newConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion
	config.Producer.Return.Successes = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	return config
}

func produce(address, topic string, config *sarama.Config) {
	producer := must(sarama.NewSyncProducer([]string{address}, config))
	send(producer, topic, numbers())
	check(producer.Close())
}

func send(producer sarama.SyncProducer, topic string, values []string) {
	for _, value := range values {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(value)})
		check(err)
	}
}

func consume(address, topic string, config *sarama.Config) {
	group := must(sarama.NewConsumerGroup([]string{address}, topic, config))
	var found reader
	check(group.Consume(context.Background(), []string{topic}, &found))
	check(group.Close())
	expectNumbers(found.values)
}

// reader ends its session after the last number. sarama then commits the marked offsets.
type reader struct{ values []string }

func (*reader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*reader) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (r *reader) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for len(r.values) < count {
		message := <-claim.Messages()
		r.values = append(r.values, string(message.Value))
		session.MarkMessage(message, "")
	}
	return nil
}
