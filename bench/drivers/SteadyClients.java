import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.LongStream;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/**
 * A producer, and groups of one consumer each that read at the end of its topic, all with the default settings. It reads the
 * commands `join`, `run` and `leave` with key=value arguments, and answers each with a line of JSON. It exits with 1 on any
 * error or missing record.
 */
public class SteadyClients {
  private static final Duration POLL_TIMEOUT = Duration.ofMillis(100);
  private static final long DRAIN_NANOS_MAX = TimeUnit.SECONDS.toNanos(60);

  private final String bootstrap;
  private final String topic;
  private final KafkaProducer<byte[], byte[]> producer;
  private final List<Group> groups = new ArrayList<>();
  private final Semaphore positioned = new Semaphore(0);
  /** The records of this run that the groups have received, added up. */
  private final AtomicLong received = new AtomicLong();
  private volatile boolean isLeaving;

  private SteadyClients(Map<String, String> given) {
    bootstrap = given.get("bootstrap");
    topic = given.get("topic");
    producer = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap), new ByteArraySerializer(), new ByteArraySerializer());
    for (int i = 0; i < Integer.parseInt(given.get("groups")); i++) groups.add(new Group());
  }

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> failOn(error));
    var input = new BufferedReader(new InputStreamReader(System.in));
    SteadyClients clients = null;
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      var given = new HashMap<String, String>();
      for (int i = 1; i < words.length; i++) given.put(words[i].split("=")[0], words[i].split("=")[1]);
      if (words[0].equals("join")) clients = new SteadyClients(given);
      System.out.println(switch (words[0]) {
        case "join" -> clients.join();
        case "run" -> clients.run(given);
        case "leave" -> clients.leave();
        default -> throw new IllegalArgumentException(line);
      });
    }
    System.exit(0);
  }

  private static void failOn(Throwable error) {
    if (error == null) return;
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }

  private String join() throws Exception {
    groups.forEach(Thread::start);
    producer.partitionsFor(topic);
    positioned.acquire(groups.size());
    return "{}";
  }

  private String run(Map<String, String> given) throws Exception {
    received.set(0);
    for (Group group : groups) group.latencies = LongStream.builder();
    double cpuBefore = cpuSeconds();
    long began = System.nanoTime();
    long records = send(given);
    long expected = records * groups.size();
    double backlogShare = 1 - (double) received.get() / expected;
    long deadline = System.nanoTime() + DRAIN_NANOS_MAX;
    while (received.get() < expected && System.nanoTime() < deadline) Thread.sleep(2);
    if (received.get() != expected) throw new IllegalStateException(received + " records arrived instead of " + expected);
    double seconds = (System.nanoTime() - began) / 1e9;
    long[] sorted = groups.stream().flatMapToLong(group -> group.latencies.build()).sorted().toArray();
    return String.format(
        Locale.ROOT,
        "{\"records\":%d,\"recordsPerSecond\":%f,\"backlogShare\":%f,\"p50Ms\":%f,\"p99Ms\":%f,\"p999Ms\":%f,\"driverCpuSeconds\":%f}",
        records, records / seconds, backlogShare, quantileMs(sorted, 0.5), quantileMs(sorted, 0.99), quantileMs(sorted, 0.999),
        cpuSeconds() - cpuBefore);
  }

  /**
   * Returns the number of records. Each carries the time at which it was due, so a stall also counts for the records that it
   * holds up. Without a rate, each is due at once.
   */
  private long send(Map<String, String> given) {
    long began = System.nanoTime();
    long end = began + (long) (1e9 * Double.parseDouble(given.get("seconds")));
    double rate = Double.parseDouble(given.getOrDefault("rate", "0"));
    int size = Integer.parseInt(given.get("size"));
    for (long count = 0; ; count++) {
      long due = rate == 0 ? System.nanoTime() : began + (long) (1e9 * count / rate);
      if (due >= end) return count;
      for (long early; (early = due - System.nanoTime()) > 0; ) LockSupport.parkNanos(early);
      byte[] value = ByteBuffer.allocate(size).putLong(due).array();
      producer.send(new ProducerRecord<>(topic, value), (metadata, error) -> failOn(error));
    }
  }

  private String leave() throws Exception {
    isLeaving = true;
    producer.close();
    for (Group group : groups) group.join();
    return "{}";
  }

  private static double quantileMs(long[] sortedNanos, double share) {
    return sortedNanos[(int) Math.ceil(share * sortedNanos.length) - 1] / 1e6;
  }

  private static double cpuSeconds() {
    return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos() / 1e9;
  }

  private class Group extends Thread {
    /** In nanoseconds. The main thread uses it only while no record is on its way. */
    volatile LongStream.Builder latencies;

    @Override
    public void run() {
      Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", UUID.randomUUID().toString());
      try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
        consumer.subscribe(List.of(topic));
        while (consumer.assignment().isEmpty()) consumer.poll(POLL_TIMEOUT);
        consumer.assignment().forEach(consumer::position);
        positioned.release();
        while (!isLeaving) {
          var records = consumer.poll(POLL_TIMEOUT);
          long now = System.nanoTime();
          for (var record : records) latencies.add(now - ByteBuffer.wrap(record.value()).getLong());
          received.addAndGet(records.count());
        }
      }
    }
  }
}
