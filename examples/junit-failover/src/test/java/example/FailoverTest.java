package example;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class FailoverTest {
  @Test
  @Timeout(120)
  void noOrderIsLostWhenTheLeaderIsKilled() throws Exception {
    try (Cluster cluster = new Cluster()) {
      cluster.call("POST", "/topics?topic=orders");
      cluster.call("GET", "/faults/healthy");
      int leader = cluster.leaderOf("orders");

      Map<String, Object> config = Map.of("bootstrap.servers", cluster.brokers);
      try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
        producer.send(new ProducerRecord<>("orders", "before")).get();
        cluster.call("POST", "/faults/nodes/" + leader + "/kill");
        producer.send(new ProducerRecord<>("orders", "after")).get();
      }
      assertNotEquals(leader, cluster.leaderOf("orders"));

      cluster.call("POST", "/faults/nodes/" + leader + "/start");
      cluster.call("GET", "/faults/healthy");
      assertEquals(List.of("before", "after"), read(cluster, 2));
    }
  }

  private static List<String> read(Cluster cluster, int count) {
    Map<String, Object> config =
        Map.of("bootstrap.servers", cluster.brokers, "group.id", "readers", "auto.offset.reset", "earliest");
    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("orders"));
      List<String> values = new ArrayList<>();
      while (values.size() < count) consumer.poll(Duration.ofSeconds(1)).forEach(record -> values.add(record.value()));
      return values;
    }
  }
}
