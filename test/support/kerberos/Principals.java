import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.Method;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.stream.Collectors;
import org.apache.kafka.clients.ClientUtils;
import org.apache.zookeeper.client.ZKClientConfig;
import org.apache.zookeeper.util.SecurityUtils;
import org.ietf.jgss.GSSManager;
import org.ietf.jgss.GSSName;
import org.ietf.jgss.Oid;

/** Each line of input is a kind of client and a host. Prints ADDRESS=HOST for each address, with the host of its principal. */
public class Principals {
  public static void main(String[] args) throws Exception {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      try {
        System.out.println(words[0].equals("bootstrap") ? bootstrap(words[1]) : principals(words[0], words[1]));
      } catch (java.net.UnknownHostException | org.apache.kafka.common.config.ConfigException unknown) {
        System.out.println();
      }
    }
  }

  static String bootstrap(String host) {
    String address = (host.contains(":") ? "[" + host + "]" : host) + ":9092";
    return ClientUtils.parseAndValidateAddresses(List.of(address), "resolve_canonical_bootstrap_servers_only").stream()
        .map(InetSocketAddress::getHostString).distinct().collect(Collectors.joining(" "));
  }

  static String principals(String kind, String host) throws Exception {
    StringBuilder result = new StringBuilder();
    for (InetAddress address : InetAddress.getAllByName(host)) {
      String named = switch (kind) {
        case "kafka" -> address.getHostName();
        case "quorum" -> SecurityUtils.getServerPrincipal("service/_HOST", host).split("/")[1];
        default -> zookeeper(address, kind.equals("zookeeper")).split("/")[1];
      };
      GSSName name = GSSManager.getInstance().createName("service@" + named, GSSName.NT_HOSTBASED_SERVICE);
      byte[] exported = name.canonicalize(new Oid("1.2.840.113554.1.2.2")).export();
      String principal = new String(exported, "ISO-8859-1").replaceAll("(?s).*service/|@.*", "");
      result.append(address.getHostAddress()).append('=').append(principal).append(' ');
    }
    return result.toString().trim();
  }

  static String zookeeper(InetAddress address, boolean canonicalizes) throws Exception {
    ZKClientConfig config = new ZKClientConfig();
    config.setProperty("zookeeper.sasl.client.canonicalize.hostname", String.valueOf(canonicalizes));
    Method method = Class.forName("org.apache.zookeeper.SaslServerPrincipal")
        .getDeclaredMethod("getServerPrincipal", InetSocketAddress.class, ZKClientConfig.class);
    method.setAccessible(true);
    return (String) method.invoke(null, new InetSocketAddress(address, 2181), config);
  }
}
