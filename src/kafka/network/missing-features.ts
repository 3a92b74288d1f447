import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import type { LogFields, Logger } from "../../host/log.ts";

const TO_KAFKA_4 = "or move the cluster to Apache Kafka 4 (docs/reference/compat.md)";

/** What clients of Kafka 4 may ask for, and this broker lacks. `keys` are the API keys that belong to it. */
const FEATURES = {
  streamsGroups: {
    reason: "streams groups (KIP-1071) are not implemented",
    action: `Set group.protocol=classic in the Kafka Streams application, ${TO_KAFKA_4}`,
    keys: [88, 89, 93],
  },
  kraft: {
    reason: "this cluster uses ZooKeeper, and has no KRaft controllers or feature levels",
    action: `Point the tool at the brokers with --bootstrap-server, ${TO_KAFKA_4}`,
    keys: [52, 53, 54, 55, 57, 58, 59, 62, 63, 64, 67, 70, 73, 80, 81, 82, 94],
  },
  clientMetrics: {
    reason: "client metrics (KIP-714) are not implemented",
    action: "Collect the metrics from the clients themselves",
    keys: [71, 72],
  },
  delegationTokens: {
    reason: "delegation tokens are not implemented",
    action: "Log in with SCRAM, OAUTHBEARER or a certificate",
    keys: [38, 39, 40, 41],
  },
};

export type MissingFeature = keyof typeof FEATURES;

/** The error message for the client. */
export function missingFeatureMessage(feature: MissingFeature): string {
  const { reason, action } = FEATURES[feature];
  return `Not supported by this broker: ${reason}. ${action}.`;
}

/** Logs that a client needs a missing feature: once, and again at growing intervals if clients keep asking. */
export class MissingFeatures {
  readonly #conditions: ReadonlyMap<string, Condition>;

  constructor(host: Pick<Host, "clock" | "timers">, log: Logger) {
    this.#conditions = new Map(
      Object.keys(FEATURES).map((name) => [name, new Condition(host, log, { lasting: true, recurring: true })]),
    );
  }

  report(
    feature: MissingFeature,
    { clientHost, clientId }: { readonly clientHost: string; readonly clientId?: string | null },
    fields: LogFields,
  ): void {
    const { reason, action } = FEATURES[feature];
    this.#conditions.get(feature)?.holds(() => ({
      message: "A client needs a feature that this broker lacks",
      reason,
      action,
      fields: { from: clientHost, clientId, ...fields },
    }));
  }

  /** For a request of an API that is not served. Returns true if a missing feature is the cause, which is then reported. */
  explains(frame: Buffer, clientHost: string): boolean {
    const apiKey = frame.readInt16BE(0);
    const feature = (Object.keys(FEATURES) as MissingFeature[]).find((name) => FEATURES[name].keys.includes(apiKey));
    if (feature !== undefined) this.report(feature, { clientHost }, { apiKey });
    return feature !== undefined;
  }

  close(): void {
    for (const condition of this.#conditions.values()) condition.close();
  }
}
