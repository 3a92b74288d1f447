import { diskFamilies } from "../../host/real/files/disk-metrics.ts";
import type { HttpServer } from "../../host/real/http/http.ts";
import type { RealHost } from "../../host/real/host.ts";
import type { ConfigNote } from "../../lib/config/read.ts";
import type { Properties } from "../../lib/java/properties.ts";
import { loadMemberConfig } from "../../zookeeper/config/load.ts";
import { PROMETHEUS_PROVIDER } from "../../zookeeper/config/member-keys.ts";
import { serveAdmin } from "./admin-server.ts";
import { observed, serveMetrics } from "./metrics-endpoint.ts";
import { startLoadedMember, type ZooKeeperMember } from "./zookeeper-member.ts";

/** A ZooKeeper member and, where its config asks for them, its /metrics and /ready endpoint and its AdminServer. */
export class ObservedMember {
  readonly member: ZooKeeperMember;
  readonly #endpoints: readonly (HttpServer | undefined)[];

  private constructor(member: ZooKeeperMember, endpoints: readonly (HttpServer | undefined)[]) {
    this.member = member;
    this.#endpoints = endpoints;
  }

  /**
   * Rejects like startZooKeeperMember, or with ERR_METRICS_PORT or ERR_ADMIN_PORT. The config file overrides `options`.
   * Config warnings that `isReported` accepts are not logged.
   */
  static async start(
    host: RealHost,
    configPath: string,
    options?: Properties,
    isReported: (warning: ConfigNote) => boolean = () => false,
  ): Promise<ObservedMember> {
    const loaded = await loadMemberConfig(host.disk, configPath, options);
    const { metricsProviderClassName, metricsProviderHttpHost, metricsProviderHttpPort: port } = loaded.config;
    let member: ZooKeeperMember | undefined;
    const endpoint =
      metricsProviderClassName === PROMETHEUS_PROVIDER
        ? await serveMetrics(
            {
              host: metricsProviderHttpHost,
              port,
              alsoOnLoopback: loaded.config.odradekListenOnLoopback,
              setting: "metricsProvider.httpPort",
            },
            [observed(host, "member", () => member)],
            diskFamilies(host, [loaded.config.dataDir, loaded.config.dataLogDir]),
          )
        : undefined;
    const endpoints = [endpoint];
    try {
      endpoints.push(await serveAdmin(host.log, loaded.config, () => member?.adminView));
      member = await startLoadedMember(host, {
        ...loaded,
        warnings: loaded.notes.filter((note) => !isReported(note)).map(({ message }) => message),
      });
      return new ObservedMember(member, endpoints);
    } catch (error) {
      for (const each of endpoints) await each?.close();
      throw error;
    }
  }

  async close(): Promise<void> {
    try {
      await this.member.close();
    } finally {
      for (const each of this.#endpoints) await each?.close();
    }
  }
}
