import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.storage.internals.log.LogConfig;

/** Prints the table, name, type and default of every broker and topic config, separated by tabs. */
public class ConfigKeys {
  public static void main(String[] args) throws Exception {
    print("broker", kafka.server.KafkaConfig.configDef());
    var topic = LogConfig.class.getDeclaredField("CONFIG");
    topic.setAccessible(true);
    print("topic", (ConfigDef) topic.get(null));
  }

  static void print(String table, ConfigDef definition) {
    for (var key : definition.configKeys().values()) {
      var fallback = key.hasDefault() ? ConfigDef.convertToString(key.defaultValue, key.type) : null;
      System.out.println(String.join("\t", table, key.name, key.type.name().toLowerCase(), String.valueOf(fallback)));
    }
  }
}
