import { splitList } from "../../../kafka/config/listeners.ts";
import type { Properties } from "../../../lib/java/properties.ts";
import { SECURE_LISTENER } from "../../node/security/settings.ts";
import {
  SECURING_STAGES,
  type ClusterSpec,
  type HostSpec,
  type Securing,
  type SecuringStage,
} from "../cluster-file/spec.ts";

/**
 * Turns the settings of a secure node into those of a stage on the way there. A node can talk to those that are one
 * stage ahead or behind. Sources: "Incorporating Security Features in a Running Cluster" in Kafka's manual, and
 * "Upgrading existing non-TLS cluster with no downtime" in ZooKeeper's.
 */

/** Tells a broker whose plaintext port has been closed from one that has had TLS on ports.kafka from the start. */
export const SECURED_LATER = "# Secured while it ran, so the secure listener is on ports.secure.\n";

export function hasReached({ stage }: Pick<Securing, "stage">, goal: SecuringStage): boolean {
  return SECURING_STAGES.indexOf(stage) >= SECURING_STAGES.indexOf(goal);
}

/** Where the clients of a secure cluster connect. */
export function clientPort({ ports, securing }: ClusterSpec): number {
  return securing?.securePort ?? ports.kafka;
}

const INTERNAL_PORT = 9091;

/** Undefined unless the brokers have a listener for themselves, or need one. */
export function internalPort({ internal, nodes, ports }: ClusterSpec): number | undefined {
  const isNeeded = nodes.some(({ certificate }) => certificate !== undefined);
  return internal?.port ?? (isNeeded ? (ports.internal ?? INTERNAL_PORT) : undefined);
}

/** The first stage that has each setting. The first pattern that matches counts. */
const FIRST_STAGE: readonly (readonly [RegExp, SecuringStage])[] = [
  [/^zookeeper\.set\.acl$/, "protected"],
  [/^security\.inter\.broker\.protocol$|^zookeeper\.|^sslQuorum$/, "moved"],
  [/^/, "listening"],
];

/** Of the settings that `security: true` generates. */
export function isDue({ securing }: ClusterSpec, key: string): boolean {
  const first = FIRST_STAGE.find(([pattern]) => pattern.test(key))?.[1] ?? "listening";
  return securing === undefined || hasReached(securing, first);
}

export function brokerAtStage({ securing, file }: ClusterSpec, node: HostSpec, secure: Properties): Properties {
  if (securing === undefined) return secure;
  const { stage, plaintextPort, securePort } = securing;
  const settings = new Map(secure);
  const set = (key: string, value: string): unknown => settings.set(key, { key, value, origin: file, line: node.line });
  const existing = securing.plaintextListeners.get(node.address);
  const withPort = (entry: string, port: number): string =>
    entry.replace(new RegExp(`:(?:${plaintextPort}|${securePort})$`), `:${port}`);
  const entries = (key: string, plaintext: string | undefined): string => {
    const [entry = ""] = splitList((secure.get(key) ?? secure.get("listeners"))?.value ?? "");
    return [
      ...(stage === "closed" ? [] : [plaintext ?? withPort(entry, plaintextPort).replace(/^\w+/, "PLAINTEXT")]),
      ...(stage === "plain" ? [] : [withPort(entry, securePort).replace(/^\w+/, SECURE_LISTENER)]),
    ].join(",");
  };
  const [bound, advertised] = [
    entries("listeners", existing?.bound),
    entries("advertised.listeners", existing?.advertised),
  ];
  set("listeners", bound);
  if (advertised !== bound || secure.has("advertised.listeners")) set("advertised.listeners", advertised);
  // Clients that have moved need their ACLs from the start, so closing the port takes nothing from them.
  if (stage === "plain") for (const key of ["super.users", "sasl.enabled.mechanisms"]) settings.delete(key);
  else if (stage !== "closed") set("super.users", `${secure.get("super.users")?.value};User:ANONYMOUS`);
  return settings;
}

export function memberAtStage({ securing, file }: ClusterSpec, node: HostSpec, secure: Properties): Properties {
  if (securing === undefined || securing.stage === "closed") return secure;
  const settings = new Map(
    [...secure.values()].map((property) => {
      const key = property.key.replace(/^secureClientPort/, "clientPort");
      return [key, { ...property, key }];
    }),
  );
  const enable = (key: string): unknown => settings.set(key, { key, value: "true", origin: file, line: node.line });
  if (hasReached(securing, "listening")) enable("client.portUnification");
  if (securing.stage === "listening" || securing.stage === "moved") enable("portUnification");
  return settings;
}
