import { alterQuotas } from "../../../src/admin/quotas.ts";
import { BrokerConnection } from "../../../src/kafka/client/connection/broker-connection.ts";
import type { QuotaEntity, QuotaValues } from "../../../src/kafka/protocol/quotas.ts";
import { SimulatedBrokers } from "./simulated-brokers.ts";

/** Simulated brokers whose quotas allow a burst of one second. */
export class QuotaCluster extends SimulatedBrokers {
  readonly admin = this.client({ clientId: "admin" });

  static async started(count = 1, settings: readonly string[] = []): Promise<QuotaCluster> {
    const cluster = new QuotaCluster(count, {
      settings: ["quota.window.num=2", "controller.quota.window.num=1", "log.retention.ms=-1", ...settings],
    });
    for (const id of cluster.ids) await cluster.start(id);
    return cluster;
  }

  get nowMs(): number {
    return this.clientNode.host.clock.monotonicMs();
  }

  /** Resolves when the brokers have had time to see the change. */
  async setQuota(entity: QuotaEntity, values: { [Key in keyof QuotaValues]: number | null }): Promise<void> {
    await this.world.settle(alterQuotas(this.admin, entity, new Map(Object.entries(values))));
    await this.world.run({ forMs: 100 });
  }

  open(clientId: string, { id = 1, port = 9092, requestTimeoutMs = 60_000 } = {}): Promise<BrokerConnection> {
    const options = { host: `kafka${id}`, port, clientId, connectTimeoutMs: 1000, requestTimeoutMs };
    return BrokerConnection.connect(this.clientNode.host, options);
  }

  /** The simulated time that `work` takes. */
  async seconds(work: () => Promise<unknown>): Promise<number> {
    const startMs = this.nowMs;
    return this.world.settle(work().then(() => (this.nowMs - startMs) / 1000));
  }
}
