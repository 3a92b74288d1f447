import java.util.Map;
import java.util.concurrent.FutureTask;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * An idempotent producer with five requests in flight. It writes and prints what producer-history.py does, until its
 * input ends. Arguments: bootstrap servers, topic, partitions, pause in ms.
 */
public class PipelinedHistory {
  public static void main(String[] args) throws Exception {
    var config = Map.<String, Object>of("bootstrap.servers", args[0], "enable.idempotence", true, "acks", "all",
        "max.in.flight.requests.per.connection", 5, "linger.ms", 5, "request.timeout.ms", 3000, "reconnect.backoff.max.ms", 500);
    var endOfInput = new FutureTask<>(System.in::readAllBytes);
    var reader = new Thread(endOfInput);
    reader.setDaemon(true);
    reader.start();
    try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      for (int n = 0; !endOfInput.isDone(); n++) {
        for (int partition = 0; partition < Integer.parseInt(args[2]); partition++) {
          var name = partition + " " + n;
          var record = new ProducerRecord<String, String>(args[1], partition, null, name + " " + "x".repeat(n * 37 % 1000));
          producer.send(record, (stored, error) ->
              System.out.println(error == null ? "ack " + name + " " + stored.offset() : "failed " + name + " " + error));
        }
        Thread.sleep(Integer.parseInt(args[3]));
      }
    }
  }
}
