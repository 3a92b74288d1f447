// The Java client's worker. worker.ts describes its arguments and output.
import java.io.FileReader;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;

public class ShareWorker {
  static final int POLL_RECORDS_MAX = 500;

  public static void main(String[] args) throws Exception {
    var config = new Properties();
    config.load(new FileReader(args[0]));
    config.putAll(Map.of("group.id", args[1], "share.acknowledgement.mode", "explicit", "max.poll.records", POLL_RECORDS_MAX));
    var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(args[1]));
    // The client fetches ahead. All that it holds has arrived since the start of the last poll that emptied its buffer.
    long emptiedAt = now();
    while (true) {
      try {
        long polledAt = now();
        var records = consumer.poll(Duration.ofMillis(200));
        for (var record : records) report("delivered", record, emptiedAt);
        if (records.count() < POLL_RECORDS_MAX) emptiedAt = polledAt;
        if (!records.isEmpty()) work(consumer, records);
      } catch (KafkaException error) {
        System.out.println("error " + error);
        Thread.sleep(200);
      }
    }
  }

  static void work(ShareConsumer<String, String> consumer, ConsumerRecords<String, String> records) throws Exception {
    Thread.sleep(Long.getLong("work.ms", 0));
    var accepted = new ArrayList<ConsumerRecord<String, String>>();
    for (var record : records) {
      consumer.acknowledge(record, verdict(record));
      if (verdict(record) == AcknowledgeType.ACCEPT) accepted.add(record);
    }
    for (var record : accepted) report("done", record, now());
    var confirmed = new HashSet<Integer>();
    consumer.commitSync().forEach((partition, error) -> {
      if (error.isEmpty()) confirmed.add(partition.partition());
    });
    for (var record : accepted) {
      if (confirmed.contains(record.partition())) report("confirmed", record, now());
    }
  }

  static AcknowledgeType verdict(ConsumerRecord<String, String> record) {
    return switch (record.value().split("-")[0]) {
      case "bad" -> AcknowledgeType.REJECT;
      case "poison" -> AcknowledgeType.RELEASE;
      case "flaky" -> record.deliveryCount().get() == 1 ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
      default -> AcknowledgeType.ACCEPT;
    };
  }

  static void report(String event, ConsumerRecord<String, String> record, long atMs) {
    System.out.println(event + " " + record.value() + " " + record.deliveryCount().get() + " " + atMs);
  }

  /** On Linux, all processes share this clock. */
  static long now() {
    return System.nanoTime() / 1_000_000;
  }
}
