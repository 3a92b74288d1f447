import type { Address } from "../../../lib/network/address.ts";
import type { BrokerEndpoint } from "../../client/connection/controller-link.ts";
import type { MetadataCache } from "./metadata-cache.ts";

/** A live broker's address for the given listener. Allocates nothing. */
export function addressOf(metadata: MetadataCache, listenerName: string, id: number): Address | undefined {
  return metadata.broker(id)?.endpoints.get(listenerName);
}

/** A live broker's endpoint for the given listener. */
export function endpointOf(metadata: MetadataCache, listenerName: string, id: number): BrokerEndpoint | undefined {
  const at = addressOf(metadata, listenerName, id);
  return at === undefined ? undefined : { id, host: at.host, port: at.port };
}

/**
 * The controller's endpoint. `watched` is the controller id from ZooKeeper, or -1 if unknown. It is more recent than
 * the id in UpdateMetadata, so it wins unless that broker is not in the metadata yet.
 */
export function controllerEndpoint(
  metadata: MetadataCache,
  listenerName: string,
  watched: number,
): BrokerEndpoint | undefined {
  return (
    endpointOf(metadata, listenerName, watched) ??
    (metadata.controllerId === undefined ? undefined : endpointOf(metadata, listenerName, metadata.controllerId))
  );
}
