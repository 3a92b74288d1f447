import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.StringReader;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.UnsupportedCallbackException;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;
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
      if (line.contains(" token=")) properties.put("sasl.login.callback.handler.class", GivenToken.class);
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

  /** Logs in with the JAAS option `token`, even if that has expired. */
  public static class GivenToken implements AuthenticateCallbackHandler, OAuthBearerToken {
    private String token;

    public void configure(Map<String, ?> configs, String mechanism, List<AppConfigurationEntry> entries) {
      token = (String) entries.get(0).getOptions().get("token");
    }

    public void handle(Callback[] callbacks) throws UnsupportedCallbackException {
      if (callbacks[0] instanceof OAuthBearerTokenCallback asked) asked.token(this);
      else throw new UnsupportedCallbackException(callbacks[0]);
    }

    public void close() {}
    public String value() { return token; }
    public Set<String> scope() { return Set.of(); }
    public long lifetimeMs() { return System.currentTimeMillis() + 3_600_000; }
    public String principalName() { return "alice"; }
    public Long startTimeMs() { return null; }
  }
}
