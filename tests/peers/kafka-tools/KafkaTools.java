import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.locks.LockSupport;
import java.util.logging.Level;
import java.util.logging.LogRecord;
import java.util.logging.Logger;
import java.util.logging.StreamHandler;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's own command line tools, one after another, in one JVM.
 *
 * <p>Each line on standard input is a command: a class and its arguments, separated by U+0001. For each there is one line
 * on standard output: the exit code, and what the tool printed to standard output and to standard error, both in Base64.
 */
public final class KafkaTools {
    /** Thrown where a tool would have ended the process. */
    private static final class Ended extends RuntimeException {}

    private static final class Capture {
        final ByteArrayOutputStream out = new ByteArrayOutputStream();
        final ByteArrayOutputStream err = new ByteArrayOutputStream();
        final CountDownLatch stopped = new CountDownLatch(1);
        private Integer code;
        private byte[] outAtEnd;
        private byte[] errAtEnd;

        /** Records the exit code. Only the first call counts: a tool may catch {@link Ended} and continue. */
        synchronized void end(int code) {
            if (this.code == null) {
                System.out.flush();
                System.err.flush();
                this.code = code;
                outAtEnd = out.toByteArray();
                errAtEnd = err.toByteArray();
            }
        }

        synchronized String told() {
            Base64.Encoder base64 = Base64.getEncoder();
            return code + " " + base64.encodeToString(outAtEnd) + " " + base64.encodeToString(errAtEnd);
        }
    }

    /** The output of the running tool, or null between two commands. */
    private static volatile Capture running;

    /** The JDK logs each call of {@code System.exit} here. The field keeps the logger, and so its handler, alive. */
    private static final Logger EXITS = Logger.getLogger("java.lang.Runtime");

    /**
     * Some tools use libraries that bypass Kafka's exit procedures and call {@code System.exit}. The JDK logs such a call
     * before it begins to shut down, so a handler that never returns stops the tool and spares the JVM.
     */
    private static void interceptExits() throws ReflectiveOperationException {
        // The logging's own shutdown hook removes all handlers, so it must not run after the first tool.
        runShutdownHooks();
        EXITS.setLevel(Level.FINE);
        EXITS.setUseParentHandlers(false);
        EXITS.addHandler(
                new StreamHandler() {
                    @Override
                    public void publish(LogRecord record) {
                        Capture capture = running;
                        if (capture == null) {
                            return;
                        }
                        // The message is "Runtime.exit() called with status: 1".
                        String message = record.getMessage();
                        capture.end(Integer.parseInt(message.substring(message.lastIndexOf(' ') + 1)));
                        capture.stopped.countDown();
                        while (true) {
                            LockSupport.park();
                        }
                    }
                });
    }

    public static void main(String[] args) throws Exception {
        interceptExits();
        PrintStream answers = System.out;
        BufferedReader commands =
                new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        // Keep the tools from reading the commands.
        System.setIn(java.io.InputStream.nullInputStream());
        for (String line = commands.readLine(); line != null; line = commands.readLine()) {
            answers.println(run(line.split("\u0001", -1)));
            answers.flush();
        }
        System.exit(0);
    }

    /** Runs the shutdown hooks that a tool has registered. */
    @SuppressWarnings("unchecked")
    private static void runShutdownHooks() throws ReflectiveOperationException {
        Field field = Class.forName("java.lang.ApplicationShutdownHooks").getDeclaredField("hooks");
        field.setAccessible(true);
        Map<Thread, Thread> hooks = (Map<Thread, Thread>) field.get(null);
        for (Thread hook : List.copyOf(hooks.keySet())) {
            Runtime.getRuntime().removeShutdownHook(hook);
            hook.run();
        }
    }

    private static String run(String[] words) throws InterruptedException {
        Capture capture = new Capture();
        running = capture;
        PrintStream out = System.out;
        PrintStream err = System.err;
        System.setOut(new PrintStream(capture.out, true, StandardCharsets.UTF_8));
        System.setErr(new PrintStream(capture.err, true, StandardCharsets.UTF_8));
        Exit.Procedure end = (code, message) -> {
            capture.end(code);
            throw new Ended();
        };
        Exit.setExitProcedure(end);
        Exit.setHaltProcedure(end);
        // A thread of its own, because a call of System.exit never returns.
        Thread.ofPlatform().name("main").start(() -> callMain(words, capture));
        capture.stopped.await();
        running = null;
        System.setOut(out);
        System.setErr(err);
        return capture.told();
    }

    private static void callMain(String[] words, Capture capture) {
        try {
            Class.forName(words[0])
                    .getMethod("main", String[].class)
                    .invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
            runShutdownHooks();
            capture.end(0);
        } catch (InvocationTargetException thrown) {
            // If the tool called exit, this is Ended, and the exit code is already recorded.
            System.err.print("Exception in thread \"main\" ");
            thrown.getCause().printStackTrace();
            capture.end(1);
        } catch (ReflectiveOperationException missing) {
            missing.printStackTrace();
            capture.end(1);
        } finally {
            capture.stopped.countDown();
        }
    }
}
