package main

import (
	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl/scram"
)

func init() {
	steps["scram"] = func(topic string) {
		dialer := &kafka.Dialer{SASLMechanism: must(scram.Mechanism(scram.SHA256, "ada", "secret"))}
		produce(scramAddress, topic+".scram", dialer)
		consume(scramAddress, topic+".scram", dialer)
	}
}
