import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Takes an image and a way to start it. Prints the bootstrap address, and leaves the container running. */
public class Start {
  public static void main(String[] args) {
    System.out.println(start(DockerImageName.parse(args[0]), args[1]));
    // A shutdown hook would remove the container.
    Runtime.getRuntime().halt(0);
  }

  static String start(DockerImageName image, String way) {
    switch (way) {
      case "apache": {
        var kafka = new KafkaContainer(image.asCompatibleSubstituteFor("apache/kafka"));
        kafka.start();
        return kafka.getBootstrapServers();
      }
      case "confluent": {
        var kafka = new ConfluentKafkaContainer(image.asCompatibleSubstituteFor("confluentinc/cp-kafka"));
        kafka.start();
        return kafka.getBootstrapServers();
      }
      case "deprecated": {
        var kafka = new org.testcontainers.containers.KafkaContainer(image.asCompatibleSubstituteFor("confluentinc/cp-kafka"));
        kafka.start();
        return kafka.getBootstrapServers();
      }
      default:
        throw new IllegalArgumentException(way);
    }
  }
}
