import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.LongAdder;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * The workers of one share group after another. It reads the commands `join`, `run` and `leave` with key=value arguments,
 * and answers each with a line of JSON. It exits with 1 on any error.
 */
public class QueueWorkers {
  /** Workers poll slowly until the run, to leave the records for it. */
  private static final long JOINING_PAUSE_MS = 200;
  /** With polls of 100 ms, the workers of one partition stalled, and left a quarter of the machine idle. */
  private static final Duration POLL_TIMEOUT = Duration.ofSeconds(5);

  private final Map<String, String> given;
  private final List<Thread> workers = new ArrayList<>();
  private final Set<Integer> partitionsRead = ConcurrentHashMap.newKeySet();
  private final LongAdder confirmed = new LongAdder();
  private final CountDownLatch started = new CountDownLatch(1);
  private final CountDownLatch nearlyEmpty = new CountDownLatch(1);
  private final CountDownLatch leaving = new CountDownLatch(1);
  private volatile boolean isMeasuring;

  private QueueWorkers(Map<String, String> given) {
    this.given = given;
  }

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    var input = new BufferedReader(new InputStreamReader(System.in));
    QueueWorkers group = null;
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      var given = new HashMap<String, String>();
      for (int i = 1; i < words.length; i++) given.put(words[i].split("=")[0], words[i].split("=")[1]);
      if (words[0].equals("join")) group = new QueueWorkers(given);
      System.out.println(switch (words[0]) {
        case "join" -> group.join();
        case "run" -> group.run(Double.parseDouble(given.get("seconds")));
        case "leave" -> group.leave();
        default -> throw new IllegalArgumentException(line);
      });
    }
    System.exit(0);
  }

  private static void fail(Throwable error) {
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }

  private String join() throws Exception {
    try (var admin = Admin.create(Map.of("bootstrap.servers", given.get("bootstrap")))) {
      var group = new ConfigResource(ConfigResource.Type.GROUP, given.get("group"));
      var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
      admin.incrementalAlterConfigs(Map.of(group, List.of(earliest))).all().get();
      // No request tells when every broker has the config. A partition that missed it fails the check below.
      Thread.sleep(500);
      for (int i = 0; i < Integer.parseInt(given.get("workers")); i++) workers.add(new Thread(this::work));
      workers.forEach(Thread::start);
      while (!isAssigned(admin) || partitionsRead.size() < Integer.parseInt(given.get("partitions"))) Thread.sleep(100);
    }
    return "{}";
  }

  private boolean isAssigned(Admin admin) throws Exception {
    try {
      var group = admin.describeShareGroups(List.of(given.get("group"))).all().get().get(given.get("group"));
      var current = group.members().stream().filter(member -> member.memberEpoch() == group.groupEpoch());
      return current.filter(member -> !member.assignment().topicPartitions().isEmpty()).count() == workers.size();
    } catch (ExecutionException error) {
      if (error.getCause() instanceof GroupIdNotFoundException) return false;
      throw error;
    }
  }

  /** Ends early when any partition reaches `stopOffset`, so that no worker waits for records. */
  private String run(double secondsMax) throws Exception {
    if (nearlyEmpty.getCount() == 0) throw new IllegalStateException("the records ran out while the workers joined");
    double cpuBefore = cpuSeconds();
    long began = System.nanoTime();
    isMeasuring = true;
    started.countDown();
    nearlyEmpty.await((long) (secondsMax * 1000), TimeUnit.MILLISECONDS);
    isMeasuring = false;
    long records = confirmed.sum();
    double seconds = (System.nanoTime() - began) / 1e9;
    if (records == 0) throw new IllegalStateException("no acknowledgement was confirmed");
    return String.format(
        Locale.ROOT,
        "{\"records\":%d,\"recordsPerSecond\":%f,\"driverCpuSeconds\":%f}",
        records, records / seconds, cpuSeconds() - cpuBefore);
  }

  private String leave() throws Exception {
    leaving.countDown();
    for (Thread worker : workers) worker.join();
    return "{}";
  }

  private static double cpuSeconds() {
    return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos() / 1e9;
  }

  private void work() {
    var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", given.get("bootstrap"), "group.id", given.get("group")));
    given.forEach((key, value) -> {
      if (key.startsWith("set.")) settings.put(key.substring("set.".length()), value);
    });
    long stopOffset = Long.parseLong(given.get("stopOffset"));
    boolean commits = given.containsKey("commitSync");
    try (var consumer = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      consumer.setAcknowledgementCommitCallback(this::onAcknowledged);
      consumer.subscribe(List.of(given.get("topic")));
      while (started.getCount() > 0 || isMeasuring) {
        var records = consumer.poll(POLL_TIMEOUT);
        for (var partition : records.partitions()) partitionsRead.add(partition.partition());
        for (var record : records) if (record.offset() >= stopOffset) nearlyEmpty.countDown();
        if (commits) consumer.commitSync();
        started.await(JOINING_PAUSE_MS, TimeUnit.MILLISECONDS);
      }
      // The harness is still reading the servers' CPU time.
      leaving.await();
    } catch (InterruptedException error) {
      fail(error);
    }
  }

  private void onAcknowledged(Map<TopicIdPartition, Set<Long>> offsets, Exception error) {
    if (!isMeasuring) return;
    if (error != null) fail(error);
    for (Set<Long> ofPartition : offsets.values()) confirmed.add(ofPartition.size());
  }
}
