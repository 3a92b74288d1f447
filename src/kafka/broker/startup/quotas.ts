import type { Family } from "../../../lib/metrics.ts";
import { isEnforceable, IP_QUOTA_KEY, quotaKeysOf, type QuotaKey } from "../../protocol/quotas.ts";
import { burstSecondsOf, ClientQuotas } from "../../security/quotas/client-quotas.ts";
import { ConnectionRates } from "../../security/quotas/connection-rates.ts";
import { paths } from "../../znodes/paths.ts";
import { quotaEntityOf, quotaValuesOf } from "../../znodes/quotas.ts";
import { quotaFamilies } from "../quota-metrics.ts";
import type { StartupContext } from "./context.ts";

export interface Quotas {
  readonly clients: ClientQuotas;
  readonly connections: ConnectionRates;
  readonly families: readonly Family[];
}

/** Creates the quotas, which from then on follow the configs of users, clients and addresses. */
export function createQuotas({ host, log, config, settings, entities }: StartupContext): Quotas {
  const clients = new ClientQuotas(config, host.clock);
  const connections = new ConnectionRates({
    clock: host.clock,
    burstSeconds: burstSecondsOf(config),
    windowSeconds: config.quotaWindowSizeSeconds,
    brokerRate: () => settings.config.maxConnectionCreationRate,
    listenerRate: (name) =>
      settings.config.listenerOverrides.findLast(
        ({ listenerName, key }) => listenerName === name && key === "max.connection.creation.rate",
      )?.value as number | undefined,
    get protectedListener() {
      return settings.config.listeners.length > 1 ? config.interBrokerListenerName : undefined;
    },
  });
  for (const configs of entities)
    configs.watch((name, entityConfig) => {
      const entity = quotaEntityOf({ type: configs.type, name });
      if (entity === undefined) return;
      const values: { [Key in QuotaKey]?: number } = { ...quotaValuesOf(entity, entityConfig) };
      for (const key of quotaKeysOf(entity)) {
        if (isEnforceable(key, values[key] ?? 1)) continue;
        log.warn("Ignoring a quota that is not a positive number", { znode: paths.config(configs.type, name), key });
        delete values[key];
      }
      if (entity.ip === undefined) clients.set(entity, values);
      else connections.setIpRate(entity.ip, values[IP_QUOTA_KEY]);
    });
  return { clients, connections, families: quotaFamilies(clients, connections) };
}
