import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Copies a topic in transactions, as a member of a group of the consumer protocol. Prints a line for each commit.
 * Arguments: bootstrap servers, group, transactional id, input topic, output topic.
 */
public class CopyLoop {
  public static void main(String[] args) {
    var consumer = new KafkaConsumer<>(
        Map.<String, Object>of("bootstrap.servers", args[0], "group.id", args[1], "group.protocol", "consumer", "max.poll.records", 10,
            "isolation.level", "read_committed", "enable.auto.commit", false, "auto.offset.reset", "earliest"),
        new StringDeserializer(), new StringDeserializer());
    var producer = new KafkaProducer<>(
        Map.<String, Object>of("bootstrap.servers", args[0], "transactional.id", args[2], "transaction.timeout.ms", 20_000),
        new StringSerializer(), new StringSerializer());
    producer.initTransactions();
    consumer.subscribe(List.of(args[3]));
    while (true) {
      var records = consumer.poll(Duration.ofMillis(200));
      if (records.isEmpty()) continue;
      producer.beginTransaction();
      try {
        for (var record : records) producer.send(new ProducerRecord<>(args[4], record.key(), record.value()));
        producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
        producer.commitTransaction();
        System.out.println("copied " + records.count());
      } catch (KafkaException error) {
        System.out.println("aborting after " + error);
        producer.abortTransaction();
        for (var partition : records.partitions()) consumer.seek(partition, records.records(partition).get(0).offset());
      }
    }
  }
}
