// Counts the comma-separated words of a topic and writes every new count as word=count.
// Arguments: the input topic, the output topic, then settings as key=value.
import java.util.*;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

public class WordCount {
  public static void main(String[] args) throws Exception {
    var config = new Properties();
    for (int i = 2; i < args.length; i++) config.put(args[i].split("=", 2)[0], args[i].split("=", 2)[1]);
    var text = Serdes.String();
    var builder = new StreamsBuilder();
    builder
        .stream(args[0], Consumed.with(text, text))
        .flatMapValues(line -> Arrays.asList(line.split(",")))
        .groupBy((key, word) -> word, Grouped.with(text, text))
        .count()
        .toStream()
        .mapValues((word, count) -> word + "=" + count)
        .peek((word, count) -> System.out.println("counted " + count))
        .to(args[1], Produced.with(text, text));
    var streams = new KafkaStreams(builder.build(), config);
    Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
    streams.start();
    Thread.currentThread().join();
  }
}
