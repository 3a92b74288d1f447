import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.StringReader;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Each line of input is a producer's properties, with tabs between them. The producer writes `records` records, 400 ms
 * apart, and one line says "ok" or names the error.
 */
public class Logins {
  public static void main(String[] args) throws Exception {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      Properties properties = new Properties();
      properties.load(new StringReader(line.replace('\t', '\n')));
      int records = Integer.parseInt((String) properties.remove("records"));
      try (var producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer())) {
        for (int index = 0; index < records; index++) {
          if (index > 0) Thread.sleep(400);
          producer.send(new ProducerRecord<>("logins", "java")).get();
        }
        System.out.println("ok");
      } catch (ExecutionException error) {
        System.out.println(error.getCause().getClass().getSimpleName() + ": " + error.getCause().getMessage());
      }
    }
  }
}
