import { Secret } from "../../lib/config/key.ts";
import { errorCode } from "../../lib/error.ts";
import {
  systemProperty,
  TRUST_PASSWORD_PROPERTY,
  TRUST_STORE_PROPERTY,
  type Environment,
} from "../../lib/java/java-options.ts";
import type { Host } from "../host.ts";
import { loadTrusted, STORE_BYTES_MAX, type StoreSource } from "./stores.ts";

export type TrustHost = Pick<Host, "disk"> & Partial<Pick<Host, "log">> & { readonly environment?: Environment };

/**
 * Loads the store, or else the one that -Djavax.net.ssl.trustStore names. As in Java, the public authorities apply if
 * that file does not exist. Throws ERR_TLS_STORE.
 */
export async function loadTrustedOrDefault(
  { disk, log, environment = {} }: TrustHost,
  source: StoreSource | undefined,
): ReturnType<typeof loadTrusted> {
  const option = systemProperty(environment, TRUST_STORE_PROPERTY);
  if (source !== undefined || option === undefined) return loadTrusted(disk, source);
  const [setting, path] = [`-D${option.name} in ${option.origin}`, option.value];
  const password = new Secret(systemProperty(environment, TRUST_PASSWORD_PROPERTY)?.value ?? "");
  if ((await disk.readFile(path, STORE_BYTES_MAX).then(() => undefined, errorCode)) !== "ENOENT")
    return loadTrusted(disk, { setting, path, password });
  log?.warn("The default trust store does not exist; trusting the public authorities", { setting, path });
  return {
    trusted: undefined,
    trustStore: { name: `${setting} names ${path}, which does not exist`, path, format: "PKCS12" },
  };
}
