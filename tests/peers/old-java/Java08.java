import java.util.List;

/** The Java producer of 0.8.2. That release has no working Java consumer, so SimpleConsumer reads, and stores offsets with version 1. */
final class Java08 extends Scala08 {
    private Java08(String bootstrap) {
        super(bootstrap, (short) 1);
    }

    public static void main(String[] arguments) {
        new Java08(arguments[0]).run(arguments);
    }

    @Override
    void write(String topic, String codec, List<Entry> entries) throws Exception {
        JavaProducer.write(bootstrap, codec, entries, entry -> JavaProducer.untimed(topic, entry));
    }
}
