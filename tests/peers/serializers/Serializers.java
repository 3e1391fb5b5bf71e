import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.AvroSchema;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.AvroSchemaUtils;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.CachedSchemaRegistryClient;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.SchemaRegistryClient;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.entities.SchemaReference;
import org.apache.flink.avro.shaded.com.fasterxml.jackson.databind.JsonNode;
import org.apache.flink.avro.shaded.com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.flink.avro.shaded.com.fasterxml.jackson.databind.node.ObjectNode;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumReader;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumWriter;
import org.apache.flink.avro.shaded.org.apache.avro.io.DecoderFactory;
import org.apache.flink.avro.shaded.org.apache.avro.io.EncoderFactory;
import org.apache.flink.formats.avro.registry.confluent.ConfluentSchemaRegistryCoder;

/**
 * Confluent's Java client and the coder of Flink's format `avro-confluent`, without a Flink cluster. Takes the same arguments and prints
 * the same lines as `serializers.py`, but skips all formats except Avro.
 */
public final class Serializers {
    private static final int PAUSE_MS = 25;
    private static final int CACHED_SCHEMAS_MAX = 1000;
    private static final ObjectMapper JSON = new ObjectMapper();

    private final SchemaRegistryClient client;

    private Serializers(String urls) {
        String user = System.getenv("PEER_USER");
        Map<String, String> settings = user == null ? Map.of() : Map.of(
                "basic.auth.credentials.source", "USER_INFO",
                "basic.auth.user.info", user + ":" + System.getenv("PEER_PASSWORD"));
        client = new CachedSchemaRegistryClient(List.of(urls.split(",")), CACHED_SCHEMAS_MAX, settings);
    }

    public static void main(String[] arguments) throws Exception {
        var worker = new Serializers(arguments[1]);
        String input = Files.readString(Path.of(arguments[2]));
        if (arguments[0].equals("write")) {
            worker.write(input, arguments[3]);
        } else {
            worker.read(input);
        }
    }

    private void write(String jobs, String name) throws Exception {
        int number = 0;
        do {
            for (JsonNode job : JSON.readTree(jobs.replace("SHOP", name + number))) {
                if (isAvro(job)) {
                    byte[] value = serialize(job, number % 2 == 0);
                    print(((ObjectNode) job).put("value", value).put("value_encoding", "base64"));
                    Thread.sleep(PAUSE_MS);
                }
            }
            number++;
        } while (!Files.exists(Path.of("stop")));
    }

    /** Flink's coder copies a referenced type into the schema, so only the client itself can keep the reference. */
    private byte[] serialize(JsonNode job, boolean keepsReference) throws Exception {
        AvroSchema schema = schemaOf(job);
        String subject = job.get("topic").asText() + "-value";
        var value = new ByteArrayOutputStream();
        if (keepsReference) {
            value.write(0);
            new DataOutputStream(value).writeInt(client.register(subject, schema));
        } else {
            new ConfluentSchemaRegistryCoder(subject, client).writeSchema(schema.rawSchema(), value);
        }
        Object order = AvroSchemaUtils.toObject(job.get("order").toString(), schema);
        new GenericDatumWriter<>(schema.rawSchema()).write(order, EncoderFactory.get().directBinaryEncoder(value, null));
        return value.toByteArray();
    }

    /** Registers the job's reference, and returns its schema. */
    private AvroSchema schemaOf(JsonNode job) throws Exception {
        String name = job.at("/reference/name").asText();
        String subject = job.at("/reference/subject").asText();
        var referenced = new AvroSchema(job.at("/reference/schema").toString());
        client.register(subject, referenced);
        var reference = new SchemaReference(name, subject, client.getVersion(subject, referenced));
        return new AvroSchema(job.get("schema").toString(), List.of(reference), Map.of(name, referenced.canonicalString()), null);
    }

    private void read(String records) throws Exception {
        for (String line : records.split("\n")) {
            JsonNode record = JSON.readTree(line);
            if (isAvro(record)) {
                var value = new ByteArrayInputStream(record.get("value").binaryValue());
                var reader = new GenericDatumReader<>(new ConfluentSchemaRegistryCoder(client).readSchema(value));
                Object order = reader.read(null, DecoderFactory.get().binaryDecoder(value, null));
                print(JSON.readTree(order.toString()));
            }
        }
    }

    private static boolean isAvro(JsonNode job) {
        return job.get("format").asText().equals("AVRO");
    }

    /** Prints UTF-8, whatever the locale is. */
    private static void print(JsonNode line) throws Exception {
        System.out.write(JSON.writeValueAsBytes(line));
        System.out.println();
    }
}
