package main

import (
	"encoding/json"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/hamba/avro/v2"
	"github.com/santhosh-tekuri/jsonschema/v5"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// A codec converts an order between JSON and one format. franz-go leaves this to the usual library of each format.
type codec interface {
	// encode also returns the index of a Protobuf message in its file.
	encode(order []byte) (index []int, payload []byte)
	// decode takes the bytes after the schema's id.
	decode(payload []byte) (order []byte)
}

var parsers = map[sr.SchemaType]func(text string, references map[string]string) codec{
	sr.TypeAvro:     parseAvro,
	sr.TypeJSON:     parseJSON,
	sr.TypeProtobuf: parseProtobuf,
}

type avroCodec struct{ schema avro.Schema }

type avroOrder struct {
	Shop     string         `avro:"shop" json:"shop"`
	Version  int            `avro:"version" json:"version"`
	Customer map[string]any `avro:"customer" json:"customer"`
	Note     string         `avro:"note" json:"note,omitempty"`
}

func parseAvro(text string, references map[string]string) codec {
	var names avro.SchemaCache
	for _, reference := range references {
		must(avro.ParseWithCache(reference, "", &names))
	}
	return avroCodec{must(avro.ParseWithCache(text, "", &names))}
}

func (c avroCodec) encode(order []byte) ([]int, []byte) {
	var value avroOrder
	check(json.Unmarshal(order, &value))
	return nil, must(avro.Marshal(c.schema, value))
}

func (c avroCodec) decode(payload []byte) []byte {
	var value avroOrder
	check(avro.Unmarshal(c.schema, payload, &value))
	return must(json.Marshal(value))
}

type jsonCodec struct{ schema *jsonschema.Schema }

func parseJSON(text string, references map[string]string) codec {
	compiler := jsonschema.NewCompiler()
	for name, reference := range references {
		check(compiler.AddResource(name, strings.NewReader(reference)))
	}
	check(compiler.AddResource("order.json", strings.NewReader(text)))
	return jsonCodec{must(compiler.Compile("order.json"))}
}

func (c jsonCodec) encode(order []byte) ([]int, []byte) {
	return nil, c.decode(order)
}

func (c jsonCodec) decode(payload []byte) []byte {
	var value any
	check(json.Unmarshal(payload, &value))
	check(c.schema.Validate(value))
	return must(json.Marshal(value))
}

type protobufCodec struct {
	messages protoreflect.MessageDescriptors
}

func parseProtobuf(text string, files map[string]string) codec {
	files["order.proto"] = text
	compiler := protocompile.Compiler{Resolver: &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(files)}}
	return protobufCodec{must(compiler.Compile(ctx, "order.proto"))[0].Messages()}
}

func (c protobufCodec) encode(order []byte) ([]int, []byte) {
	message := dynamicpb.NewMessage(c.messages.ByName("Order"))
	check(protojson.Unmarshal(order, message))
	return []int{message.Descriptor().Index()}, must(proto.Marshal(message))
}

func (c protobufCodec) decode(payload []byte) []byte {
	index, payload, err := header.DecodeIndex(payload, 1)
	check(err)
	message := dynamicpb.NewMessage(c.messages.Get(index[0]))
	check(proto.Unmarshal(payload, message))
	return must(protojson.Marshal(message))
}
