import java.util.*;
import java.util.function.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes to the topics of application-writes.test.ts until it is killed. The argument is the bootstrap address. */
public class Writers {
  static String bootstrap;

  static Producer<String, String> producer(String name, Object... settings) {
    Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "client.id", "java-" + name));
    for (int at = 0; at < settings.length; at += 2) config.put((String) settings[at], settings[at + 1]);
    return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
  }

  static void repeat(int pauseMs, IntConsumer step) {
    new Thread(() -> {
      for (int count = 0; ; count++) {
        try {
          step.accept(count);
        } catch (RuntimeException refused) {
          // The broker's account of it is what the test checks.
        }
        java.util.concurrent.locks.LockSupport.parkNanos(pauseMs * 1_000_000L);
      }
    }).start();
  }

  static void write(String name, int pauseMs, int bytes, IntFunction<String> keyOf) {
    Producer<String, String> producer = producer(name);
    repeat(pauseMs, count -> producer.send(new ProducerRecord<>("java-" + name, keyOf.apply(count), "x".repeat(bytes))));
  }

  public static void main(String[] args) {
    bootstrap = args[0];
    write("hot", 25, 10, count -> count % 8 == 0 ? "customer-" + count : "big-customer");
    write("keyless", 25, 10, count -> null);
    for (String name : List.of("large", "denied", "hidden", "missing", "short", "throttled")) write(name, 1000, 5000, count -> null);
    List<Producer<String, String>> instances = new ArrayList<>();
    repeat(2000, count -> {
      Producer<String, String> next = producer("fenced", "transactional.id", "java-fenced");
      next.initTransactions();
      instances.add(next);
      if (instances.size() < 2) return;
      try (Producer<String, String> former = instances.remove(0)) {
        former.beginTransaction();
        former.send(new ProducerRecord<>("java-fenced", "x"));
        former.commitTransaction();
      }
    });
    System.out.println("writing");
  }
}
