import { clientSasl } from "../../src/kafka/client/connection/sasl-login.ts";
import type { ClientSecurity } from "../../src/kafka/client/connection/security.ts";
import { plainLogin } from "../../src/kafka/security/sasl/plain.ts";

/**
 * A secured cluster: every connection authenticates, and re-authenticates every few seconds. There are no super users,
 * so every request passes through the authorizer.
 */
export const SECURED_SETTINGS = [
  "security.inter.broker.protocol=SASL_PLAINTEXT",
  "sasl.enabled.mechanisms=PLAIN",
  "sasl.mechanism.inter.broker.protocol=PLAIN",
  "listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule " +
    'required username="broker" password="b" user_broker="b" user_client="c";',
  "connections.max.reauth.ms=5000",
  "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
  "allow.everyone.if.no.acl.found=true",
];

export function clientSecurity({ secured }: { readonly secured?: boolean }): ClientSecurity {
  return secured === true ? { sasl: clientSasl("PLAIN", plainLogin("client", "c")) } : {};
}
