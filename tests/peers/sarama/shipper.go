package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/IBM/sarama"
)

// The errors on which Filebeat drops a line, and the refusal that no retry can cure.
var dropping = []error{
	sarama.ErrInvalidMessage,
	sarama.ErrInvalidMessageSize,
	sarama.ErrMessageSizeTooLarge,
	sarama.ErrTopicAuthorizationFailed,
}

// pendingLine is a line that has not been acknowledged yet.
type pendingLine struct {
	number  int
	beganMs int64
}

// retryLog prints the errors that sarama retries without telling the application.
type retryLog struct{}

func (retryLog) Print(...any)   {}
func (retryLog) Println(...any) {}
func (retryLog) Printf(format string, values ...any) {
	for _, value := range values {
		if code, ok := value.(sarama.KError); ok {
			fmt.Printf("error: %v\n", code)
		}
	}
}

// shipLines writes numbered lines with sarama's defaults, which include acks=1. Like Filebeat, it
// sends a failed line again unless the error is one of `dropping`. It has the arguments and the
// output of `shipper.py`.
func shipLines(bootstrap, topic, stopFile, rateText, lineBytesText string) {
	rate, _ := strconv.Atoi(rateText)
	lineBytes, _ := strconv.Atoi(lineBytesText)
	sarama.Logger = retryLog{}
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	producer, err := sarama.NewAsyncProducer(strings.Split(bootstrap, ","), config)
	if err != nil {
		panic(err)
	}
	send := func(line pendingLine) {
		text := fmt.Sprintf("%-*s", lineBytes, fmt.Sprint("sarama ", line.number))
		producer.Input() <- &sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(text), Metadata: line}
	}

	var pending sync.WaitGroup
	go func() {
		for message := range producer.Successes() {
			line := message.Metadata.(pendingLine)
			fmt.Printf("done %d %d %d\n", line.number, line.beganMs, time.Now().UnixMilli())
			pending.Done()
		}
	}()
	go func() {
		for failed := range producer.Errors() {
			fmt.Printf("error: %v\n", failed.Err)
			if slices.ContainsFunc(dropping, func(one error) bool { return errors.Is(failed.Err, one) }) {
				os.Exit(1)
			}
			time.AfterFunc(time.Second, func() { send(failed.Msg.Metadata.(pendingLine)) })
		}
	}()

	number := 0
	for range time.Tick(time.Second / time.Duration(rate)) {
		if _, err := os.Stat(stopFile); err == nil {
			break
		}
		pending.Add(1)
		send(pendingLine{number, time.Now().UnixMilli()})
		number++
	}
	pending.Wait()
}
