// The Java client's driver, for every release. driver.ts describes the commands.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

public class Driver {
  static final int PARTITIONS = 3;
  static final long READ_MS_MAX = 60_000;
  static final Map<String, Producer<String, String>> producers = new HashMap<>();
  static String bootstrap;

  public static void main(String[] args) throws Exception {
    bootstrap = args[0];
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      try {
        System.out.println("ok " + run(line.split(" ")));
      } catch (Exception error) {
        System.out.println("error " + (error + ", caused by " + error.getCause()).replace('\n', ' '));
      }
    }
    System.exit(0);
  }

  static String run(String[] words) throws Exception {
    var producer = producers.get(words[1]);
    switch (words[0]) {
      case "init" -> {
        Map<String, Object> config =
            Map.of("bootstrap.servers", bootstrap, "transactional.id", words[2], "client.id", words[1], "transaction.timeout.ms", 300_000);
        producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        producers.put(words[1], producer);
        producer.initTransactions();
      }
      case "begin" -> producer.beginTransaction();
      case "send" -> {
        var sent = new ArrayList<java.util.concurrent.Future<RecordMetadata>>();
        for (int partition = 0; partition < PARTITIONS; partition++)
          sent.add(producer.send(new ProducerRecord<>(words[2], partition, null, words[3])));
        for (var each : sent) each.get();
      }
      case "offset" -> {
        try (var consumer = consumer(words[2])) {
          var offsets = Map.of(new TopicPartition(words[3], 0), new OffsetAndMetadata(Long.parseLong(words[4])));
          producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
        }
      }
      case "commit" -> producer.commitTransaction();
      case "abort" -> producer.abortTransaction();
      case "close" -> producers.remove(words[1]).close(Duration.ZERO);
      case "committed" -> {
        try (var consumer = consumer(words[1])) {
          var partition = new TopicPartition(words[2], 0);
          var committed = consumer.committed(Set.of(partition)).get(partition);
          return committed == null ? "-1" : String.valueOf(committed.offset());
        }
      }
      case "read" -> {
        return read(words[1], Integer.parseInt(words[2]));
      }
      default -> throw new IllegalArgumentException("Unknown command " + words[0]);
    }
    return "";
  }

  static String read(String topic, int count) {
    try (var consumer = consumer("reader")) {
      var partitions = new ArrayList<TopicPartition>();
      for (int partition = 0; partition < PARTITIONS; partition++) partitions.add(new TopicPartition(topic, partition));
      consumer.assign(partitions);
      consumer.seekToBeginning(partitions);
      var records = new ArrayList<String>();
      long deadline = System.currentTimeMillis() + READ_MS_MAX;
      while (records.size() < count && System.currentTimeMillis() < deadline)
        for (var record : consumer.poll(Duration.ofMillis(100))) records.add(record.partition() + ":" + record.value());
      return String.join(" ", records);
    }
  }

  static Consumer<String, String> consumer(String group) {
    Map<String, Object> config =
        Map.of("bootstrap.servers", bootstrap, "group.id", group, "isolation.level", "read_committed",
            "enable.auto.commit", false, "fetch.max.wait.ms", 50);
    return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
  }
}
