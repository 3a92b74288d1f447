import { diskFamilies } from "../../host/real/files/disk-metrics.ts";
import type { HttpServer } from "../../host/real/http/http.ts";
import type { RealHost } from "../../host/real/host.ts";
import type { Broker, BrokerHooks, StopOptions } from "../../kafka/broker/broker.ts";
import { loadBrokerConfig } from "../../kafka/config/load.ts";
import { startLoadedBroker } from "./kafka-broker.ts";
import { observed, serveMetrics, type Observed } from "./metrics-endpoint.ts";

/** A broker and, if a metrics port is configured, /metrics and /ready for it and the process's other components. */
export class ObservedBroker {
  readonly broker: Broker;
  readonly #endpoint: HttpServer | undefined;

  private constructor(broker: Broker, endpoint: HttpServer | undefined) {
    this.broker = broker;
    this.#endpoint = endpoint;
  }

  /**
   * /ready responds while the broker is still starting. Rejects like loadBrokerConfig and Broker.start, or with
   * ERR_METRICS_PORT.
   */
  static async start(
    host: RealHost,
    configPath: string,
    args: readonly string[],
    otherComponents: readonly Observed[] = [],
    signal?: AbortSignal,
    hooks?: BrokerHooks,
  ): Promise<ObservedBroker> {
    const loaded = await loadBrokerConfig(host.disk, configPath, args, host.environment);
    const { metricsAddress } = loaded.config;
    let broker: Broker | undefined;
    const endpoint =
      metricsAddress === undefined
        ? undefined
        : await serveMetrics(
            { ...metricsAddress, setting: "odradek.metrics.port" },
            [observed(host, "broker", () => broker), ...otherComponents],
            diskFamilies(host, loaded.config.logDirs),
          );
    try {
      broker = await startLoadedBroker(host, loaded, signal, hooks);
      return new ObservedBroker(broker, endpoint);
    } catch (error) {
      await endpoint?.close();
      throw error;
    }
  }

  async stop(options?: StopOptions): Promise<void> {
    try {
      await this.broker.stop(options);
    } finally {
      await this.#endpoint?.close();
    }
  }
}
