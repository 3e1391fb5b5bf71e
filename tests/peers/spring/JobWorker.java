import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.config.ShareKafkaListenerContainerFactory;
import org.springframework.kafka.core.DefaultShareConsumerFactory;

/** Listeners of Spring Kafka, with its defaults. Takes the same arguments and prints the same lines as {@code job_worker.py}. */
@EnableKafka
public class JobWorker {
    public static void main(String[] arguments) throws IOException, InterruptedException {
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "error");
        Map<String, Object> settings = Map.of(
                "bootstrap.servers", arguments[0],
                "key.deserializer", StringDeserializer.class,
                "value.deserializer", StringDeserializer.class,
                "max.poll.records", 1);
        var context = new AnnotationConfigApplicationContext();
        context.register(JobWorker.class);
        context.registerBean("shares", ShareKafkaListenerContainerFactory.class,
                () -> new ShareKafkaListenerContainerFactory<>(new DefaultShareConsumerFactory<>(settings)));
        for (String queue : List.of(arguments).subList(2, arguments.length)) {
            context.registerBean(queue, Listener.class, () -> new Listener(queue, arguments[1]));
        }
        System.out.println("ready");
        System.in.readAllBytes();
        context.refresh();
        Thread.currentThread().join();
    }

    public record Listener(String queue, String workers) {
        @KafkaListener(
                containerFactory = "shares",
                topics = "#{__listener.queue}",
                groupId = "#{__listener.queue}",
                concurrency = "#{__listener.workers}")
        public void run(ConsumerRecord<String, String> record) throws InterruptedException {
            String[] job = record.value().split(" ");
            say("began", job[0]);
            Thread.sleep(Long.parseLong(job[1]));
            say("ended", job[0]);
        }

        private void say(String event, String job) {
            String worker = ProcessHandle.current().pid() + "-" + Thread.currentThread().getId();
            System.out.println(event + " " + System.currentTimeMillis() + " " + queue + " " + worker + " " + job);
        }
    }
}
