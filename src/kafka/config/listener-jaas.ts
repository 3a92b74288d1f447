import { Secret } from "../../lib/config/key.ts";
import { JAAS_FILE_PROPERTY, type JaasFile } from "../../lib/java/jaas-file.ts";
import { parseLoginModule } from "../../lib/java/jaas.ts";
import { checkJaas, serverSection, type Jaas } from "../security/sasl/login-modules.ts";
import type { Mechanism } from "../security/sasl/mechanism.ts";
import type { BrokerConfig } from "./broker-config.ts";

/** The mechanism's own setting, or else the file's section. Throws ERR_CONFIG or ERR_JAAS. */
export function listenerJaas(
  config: BrokerConfig,
  jaasFile: JaasFile | undefined,
  listenerName: string,
  mechanism: Mechanism,
): Jaas {
  const [listener, prefix] = [listenerName.toLowerCase(), mechanism.toLowerCase()];
  const key = `listener.name.${listener}.${prefix}.sasl.jaas.config`;
  const setting = config.listenerOverrides.findLast(
    (one) => one.listenerName === listenerName && one.mechanism === prefix && one.key === "sasl.jaas.config",
  )?.value;
  if (setting instanceof Secret) return checkJaas({ origin: key, modules: [parseLoginModule(setting.reveal(), key)] });
  const section = serverSection(jaasFile, listenerName);
  if (section !== undefined) return checkJaas(section);
  const file = jaasFile?.path ?? `the file that -D${JAAS_FILE_PROPERTY} names in KAFKA_OPTS`;
  return { origin: `set ${key}, or KafkaServer in ${file}`, modules: [] };
}
