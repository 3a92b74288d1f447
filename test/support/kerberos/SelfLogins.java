import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.security.PrivilegedExceptionAction;
import java.util.HashMap;
import java.util.Map;
import javax.security.auth.Subject;
import com.sun.security.auth.module.Krb5LoginModule;
import org.ietf.jgss.GSSContext;
import org.ietf.jgss.GSSCredential;
import org.ietf.jgss.GSSManager;
import org.ietf.jgss.GSSName;
import org.ietf.jgss.Oid;

/** Each line of input is a krb5.conf, a keytab and a service on localhost, which logs in to itself. Prints the client's name. */
public class SelfLogins {
  public static void main(String[] args) throws Exception {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split("\t");
      try {
        System.out.println(logIn(words[0], words[1], words[2]));
      } catch (Exception error) {
        System.out.println(error.toString().replace('\n', ' '));
      }
    }
  }

  static String logIn(String config, String keytab, String service) throws Exception {
    System.setProperty("java.security.krb5.conf", config);
    Subject subject = new Subject();
    Krb5LoginModule module = new Krb5LoginModule();
    module.initialize(subject, null, new HashMap<>(), Map.of("refreshKrb5Config", "true", "useKeyTab", "true", "storeKey", "true",
        "doNotPrompt", "true", "keyTab", keytab, "principal", service + "/localhost"));
    module.login();
    module.commit();
    return Subject.doAs(subject, (PrivilegedExceptionAction<String>) () -> {
      GSSManager manager = GSSManager.getInstance();
      GSSName name = manager.createName(service + "@localhost", GSSName.NT_HOSTBASED_SERVICE);
      byte[] token = manager.createContext(name, new Oid("1.2.840.113554.1.2.2"), null, 0).initSecContext(new byte[0], 0, 0);
      GSSContext server = manager.createContext((GSSCredential) null);
      server.acceptSecContext(token, 0, token.length);
      return server.getSrcName().toString();
    });
  }
}
