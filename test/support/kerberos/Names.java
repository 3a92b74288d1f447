import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.List;
import java.util.concurrent.Callable;
import org.apache.kafka.common.security.kerberos.KerberosName;
import org.apache.kafka.common.security.kerberos.KerberosShortNamer;

/** Each line of input is a principal and rules, with tabs between them. Prints Kafka's user and ZooKeeper's. */
public class Names {
  public static void main(String[] args) throws Exception {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      List<String> words = List.of(line.split("\t"));
      List<String> rules = words.subList(1, words.size());
      String kafka = outcome(() -> KerberosShortNamer.fromUnparsedRules(args[0], rules).shortName(KerberosName.parse(words.get(0))));
      String zookeeper = outcome(() -> {
        System.setProperty("zookeeper.security.auth_to_local", String.join(" ", rules));
        org.apache.zookeeper.server.auth.KerberosName.setConfiguration();
        return new org.apache.zookeeper.server.auth.KerberosName(words.get(0)).getShortName();
      });
      System.out.println(kafka + "\t" + zookeeper);
    }
  }

  static String outcome(Callable<String> name) {
    try {
      return "<" + name.call() + ">";
    } catch (Exception error) {
      return "none";
    }
  }
}
