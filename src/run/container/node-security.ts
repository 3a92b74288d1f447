import { usesSasl } from "../../kafka/protocol/security-protocol.ts";
import { NODE_IDENTITY_FILE, SECURE_LISTENER, type NodeSecurity } from "../node/security/settings.ts";
import { listenersOf } from "./listeners.ts";
import type { Settings } from "./settings.ts";
import type { Variables } from "./variables.ts";

const DIRECTORY = "ODRADEK_TLS_DIR";
const PASSWORD = /^[A-Za-z0-9+/=_.-]{16,256}$/;

export interface ContainerSecurity extends NodeSecurity {
  /** To write to `identityPath`: ZooKeeper takes a key and its certificate from one file. */
  readonly identity: string;
}

/** The security of `odradek up --secure`, from the files of a Kubernetes TLS Secret and three passwords. */
export function readSecurity(variables: Variables, runDirectory: string): ContainerSecurity | undefined {
  const directory = variables.take(DIRECTORY)?.value;
  if (directory === undefined) {
    for (const { name } of variables.takeAll(/^ODRADEK_(ADMIN|BROKER|ENCODER)_PASSWORD$/))
      variables.refuse(name, `secures nothing without ${DIRECTORY}: set that too, or remove this`);
    return undefined;
  }
  const password = (name: string): string => {
    const value = variables.take(name)?.value ?? "";
    if (!PASSWORD.test(value))
      variables.refuse(name, "expected 16 to 256 letters, digits or +/=_.- without a line break");
    return value;
  };
  return {
    identity: ["tls.key", "tls.crt"]
      .map((name) => `${variables.readText(DIRECTORY, `${directory}/${name}`)}\n`)
      .join(""),
    identityPath: `${runDirectory}/${NODE_IDENTITY_FILE}`,
    authorityPath: `${directory}/ca.crt`,
    secrets: {
      adminPassword: password("ODRADEK_ADMIN_PASSWORD"),
      brokerPassword: password("ODRADEK_BROKER_PASSWORD"),
      encoderSecret: variables.take("ODRADEK_ENCODER_PASSWORD")?.value,
    },
  };
}

/** The names of the listeners that get the logins. */
export function securedListeners(variables: Variables, broker: Settings): string[] {
  const listeners = listenersOf(broker).filter(({ securityProtocol }) => usesSasl(securityProtocol));
  if (!listeners.some(({ securityProtocol }) => securityProtocol === SECURE_LISTENER))
    variables.refuse(
      DIRECTORY,
      `needs a ${SECURE_LISTENER} listener, such as KAFKA_LISTENERS=${SECURE_LISTENER}://:9092`,
    );
  return listeners.map(({ listenerName }) => listenerName);
}
