package main

import "github.com/IBM/sarama"

func init() {
	steps["transaction"] = func(topic string) {
		topic += ".transaction"
		config := newConfig()
		config.Producer.Idempotent = true
		config.Producer.RequiredAcks = sarama.WaitForAll
		config.Producer.Transaction.ID = topic
		config.Net.MaxOpenRequests = 1
		config.Consumer.IsolationLevel = sarama.ReadCommitted
		producer := must(sarama.NewSyncProducer([]string{plainAddress}, config))
		check(producer.BeginTxn())
		send(producer, topic, []string{"aborted"})
		check(producer.AbortTxn())
		check(producer.BeginTxn())
		send(producer, topic, numbers())
		check(producer.CommitTxn())
		check(producer.Close())
		consume(plainAddress, topic, config)
	}
}
