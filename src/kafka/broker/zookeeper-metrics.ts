import type { Clock } from "../../host/clock.ts";
import { fineBounds, Histogram, single, summary, type Family } from "../../lib/metrics.ts";
import type { SessionListener } from "../../zookeeper/client/session.ts";
import { QUANTILES } from "./metrics.ts";

/** Counts the events of the broker's ZooKeeper client. */
export class ZooKeeperStats implements SessionListener {
  readonly latencyMs = new Histogram(fineBounds(0.01, 65_000));
  readonly counts = { syncconnects: 0, disconnects: 0, expires: 0, authfailures: 0 };

  connected(): void {
    this.counts.syncconnects++;
  }

  disconnected(): void {
    this.counts.disconnects++;
  }

  expired(): void {
    this.counts.expires++;
  }

  loginFailed(): void {
    this.counts.authfailures++;
  }
}

/** Source: ZooKeeperClient.scala, KafkaZkClient.scala. */
export function zookeeperFamilies({ counts, latencyMs }: ZooKeeperStats, clock: Clock): Family[] {
  const counter = (event: keyof typeof counts, help: string): Family =>
    single("counter", `kafka_server_sessionexpirelistener_zookeeper${event}_total`, help, () => counts[event]);
  return [
    counter("syncconnects", "Connections to ZooKeeper that were established"),
    counter("disconnects", "Connections to ZooKeeper that were lost"),
    counter("expires", "ZooKeeper sessions that expired"),
    counter("authfailures", "Logins that ZooKeeper refused"),
    summary(
      "kafka_server_zookeeperclientmetrics_zookeeperrequestlatencyms",
      "Time until ZooKeeper responds to a request, in ms",
      { nowMs: () => clock.monotonicMs(), quantiles: QUANTILES },
      () => [["", latencyMs]],
    ),
  ];
}
