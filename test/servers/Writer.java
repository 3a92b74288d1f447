import java.io.StringReader;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Each pair of arguments is a name and a producer's properties. Each producer writes NAME-0, NAME-1 and so on to the topic
 * orders, and prints "ack VALUE". The first failure ends the process.
 */
public class Writer {
  public static void main(String[] args) throws Exception {
    for (int index = 0; index < args.length; index += 2) {
      String name = args[index];
      Properties properties = new Properties();
      properties.load(new StringReader(args[index + 1]));
      new Thread(() -> write(name, properties)).start();
    }
  }

  static void write(String name, Properties properties) {
    try {
      var producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer());
      for (int number = 0; ; number++) {
        producer.send(new ProducerRecord<>("orders", number % 3, null, name + "-" + number)).get();
        System.out.println("ack " + name + "-" + number);
        Thread.sleep(100);
      }
    } catch (Exception error) {
      error.printStackTrace();
      System.exit(1);
    }
  }
}
