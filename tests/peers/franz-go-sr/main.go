// franz-go's client of the registry. Takes the same arguments and prints the same lines as `serializers.py`.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

const pause = 25 * time.Millisecond

type job struct {
	Format    sr.SchemaType   `json:"format"`
	Topic     string          `json:"topic"`
	Order     json.RawMessage `json:"order"`
	Schema    json.RawMessage `json:"schema"`
	Reference struct {
		Name    string          `json:"name"`
		Subject string          `json:"subject"`
		Schema  json.RawMessage `json:"schema"`
	} `json:"reference"`
	Descriptors   json.RawMessage `json:"descriptors,omitempty"`
	Value         []byte          `json:"value"`
	ValueEncoding string          `json:"value_encoding"`
}

var (
	ctx    = context.Background()
	header sr.ConfluentHeader
)

func check(err error) {
	if refusal := new(sr.ResponseError); errors.As(err, &refusal) {
		log.Panicf("%s %s: status %d: %v", refusal.Method, refusal.URL, refusal.StatusCode, err)
	}
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func connect(urls string) *sr.Client {
	// An election can take longer than the default timeout of five seconds.
	options := []sr.ClientOpt{sr.URLs(strings.Split(urls, ",")...), sr.HTTPClient(&http.Client{Timeout: time.Minute})}
	if user, isSet := os.LookupEnv("PEER_USER"); isSet {
		options = append(options, sr.BasicAuth(user, os.Getenv("PEER_PASSWORD")))
	}
	return must(sr.NewClient(options...))
}

// text returns the text of a job's schema: a string for Protobuf, and else the JSON itself.
func text(schema json.RawMessage) string {
	var source string
	if json.Unmarshal(schema, &source) != nil {
		return string(schema)
	}
	return source
}

func register(client *sr.Client, job job) int {
	referenced := sr.Schema{Type: job.Format, Schema: text(job.Reference.Schema)}
	version := must(client.CreateSchema(ctx, job.Reference.Subject, referenced)).Version
	reference := sr.SchemaReference{Name: job.Reference.Name, Subject: job.Reference.Subject, Version: version}
	schema := sr.Schema{Type: job.Format, Schema: text(job.Schema), References: []sr.SchemaReference{reference}}
	return must(client.CreateSchema(ctx, job.Topic+"-value", schema)).ID
}

// fetch returns the codec for the schema with this id, as the registry serves it.
func fetch(client *sr.Client, id int) codec {
	schema := must(client.SchemaByID(ctx, id))
	references := map[string]string{}
	for _, reference := range schema.References {
		references[reference.Name] = must(client.SchemaByVersion(ctx, reference.Subject, reference.Version)).Schema.Schema
	}
	return parsers[schema.Type](schema.Schema, references)
}

func write(client *sr.Client, template, name string) {
	for number := 0; ; number++ {
		var jobs []job
		check(json.Unmarshal([]byte(strings.ReplaceAll(template, "SHOP", fmt.Sprint(name, number))), &jobs))
		for _, job := range jobs {
			id := register(client, job)
			index, payload := fetch(client, id).encode(job.Order)
			job.Value, job.ValueEncoding = append(must(header.AppendEncode(nil, id, index)), payload...), "base64"
			fmt.Println(string(must(json.Marshal(job))))
			time.Sleep(pause)
		}
		if _, err := os.Stat("stop"); err == nil {
			return
		}
	}
}

func read(client *sr.Client, records string) {
	for line := range strings.Lines(records) {
		var record job
		check(json.Unmarshal([]byte(line), &record))
		id, payload, err := header.DecodeID(record.Value)
		check(err)
		fmt.Println(string(fetch(client, id).decode(payload)))
	}
}

func main() {
	client, input := connect(os.Args[2]), string(must(os.ReadFile(os.Args[3])))
	if os.Args[1] == "write" {
		write(client, input, os.Args[4])
	} else {
		read(client, input)
	}
}
