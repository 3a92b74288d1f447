// Runs a consumer for each argument after the first. Usage: SickConsumers BOOTSTRAP TOPIC:GROUP:PROTOCOL:FAULT...
// "slow" takes too long between polls. "blocked" hangs at the record "poison", and "retrying" seeks back to it.
// "busy" is healthy, and takes 5 ms for a record.
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

public class SickConsumers {
  public static void main(String[] args) {
    for (String spec : List.of(args).subList(1, args.length)) {
      String[] parts = spec.split(":");
      new Thread(() -> {
        try {
          consume(args[0], parts[0], parts[1], parts[2], parts[3]);
        } catch (InterruptedException error) {
          throw new IllegalStateException(error);
        }
      }).start();
    }
  }

  static void consume(String bootstrap, String topic, String group, String protocol, String fault)
      throws InterruptedException {
    Properties settings = new Properties();
    settings.put("bootstrap.servers", bootstrap);
    settings.put("group.id", group);
    settings.put("group.protocol", protocol);
    settings.put("auto.offset.reset", "earliest");
    if (fault.equals("slow")) settings.put("max.poll.interval.ms", "4000");
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    consumer.subscribe(List.of(topic));
    while (true) {
      for (var record : consumer.poll(Duration.ofMillis(500))) {
        if (fault.equals("slow")) {
          Thread.sleep(8000);
          break;
        }
        if (fault.equals("busy")) Thread.sleep(5);
        if (!record.value().equals("poison")) continue;
        Thread.sleep(fault.equals("blocked") ? Long.MAX_VALUE : 500);
        consumer.seek(new TopicPartition(topic, record.partition()), record.offset());
        break;
      }
    }
  }
}
