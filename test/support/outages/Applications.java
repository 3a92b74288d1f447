import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs producers and group consumers. client-process.ts describes the input and output. */
public class Applications {
  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      System.exit(1);
    });
    var applications = new HashMap<String, Application>();
    new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
      String[] words = line.split(" ");
      if (words[0].equals("open")) applications.put(words[1], new Application(words));
      else applications.get(words[1]).send(Integer.parseInt(words[2]), words[3]);
    });
    System.exit(0);
  }

  static class Application {
    final String id;
    final String topic;
    final KafkaProducer<String, String> producer;
    // A send can block, which must not delay the other applications.
    final Executor sender = Executors.newSingleThreadExecutor();

    Application(String[] words) {
      id = words[1];
      topic = words[2];
      var settings = new HashMap<String, Object>();
      for (int at = 4; at < words.length; at += 2) settings.put(words[at], words[at + 1]);
      // acks=all and idempotence are the defaults.
      producer = new KafkaProducer<>(Map.copyOf(settings), new StringSerializer(), new StringSerializer());
      settings.putAll(Map.of("group.id", words[3], "auto.offset.reset", "earliest"));
      if (words[3].equals("-")) settings.put("enable.auto.commit", "false");
      new Thread(() -> consume(settings)).start();
    }

    void send(int partition, String value) {
      sender.execute(() -> producer.send(new ProducerRecord<>(topic, partition, null, value), (metadata, error) -> {
        if (error == null) report("write", value);
        else System.err.println(id + ": " + error);
      }));
    }

    void report(String step, String value) {
      System.out.println(step + " " + id + " " + value + " " + System.currentTimeMillis());
    }

    void consume(Map<String, Object> settings) {
      var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
      if (settings.get("group.id").equals("-")) consumer.assign(List.of(new TopicPartition(topic, 0)));
      else consumer.subscribe(List.of(topic));
      while (true) {
        try {
          for (var record : consumer.poll(Duration.ofMillis(200))) report("read", record.value());
        } catch (KafkaException error) {
          System.err.println(id + ": " + error);
        }
      }
    }
  }
}
