import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { TestAuthority } from "../../test/support/security/certificates.ts";
import type { Settings } from "../settings.ts";

/** Every request is authorized. The brokers' own are allowed because no ACL covers the cluster. */
export const ACL_SETTINGS: Settings = {
  "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
  "allow.everyone.if.no.acl.found": true,
};

export const SCRAM_SETTINGS: Settings = {
  "sasl.enabled.mechanisms": "SCRAM-SHA-256",
  "listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config":
    "org.apache.kafka.common.security.scram.ScramLoginModule required;",
};

export function authorityFile(directory: string): string {
  return join(directory, "ca.pem");
}

/** Creates a certificate, and returns the broker settings that use it. */
export async function tlsSettings(directory: string): Promise<Settings> {
  const authority = await TestAuthority.create();
  writeFileSync(authorityFile(directory), authority.root.certificate);
  const certificate = await authority.issue("CN=broker", ["127.0.0.1", "localhost"]);
  return authority.properties(certificate);
}
