package main

import (
	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

func init() {
	steps["scram"] = func(topic string) {
		config := newConfig()
		config.Net.SASL.Enable = true
		config.Net.SASL.Mechanism = sarama.SASLTypeSCRAMSHA256
		config.Net.SASL.User, config.Net.SASL.Password = "ada", "secret"
		config.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &conversation{} }
		produce(scramAddress, topic+".scram", config)
		consume(scramAddress, topic+".scram", config)
	}
}

// conversation implements SCRAM, which sarama leaves to its users.
type conversation struct{ *scram.ClientConversation }

func (c *conversation) Begin(user, password, authorization string) error {
	c.ClientConversation = must(scram.SHA256.NewClient(user, password, authorization)).NewConversation()
	return nil
}
