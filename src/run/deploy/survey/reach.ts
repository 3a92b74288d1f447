import type { Host } from "../../../host/host.ts";
import type { ClientSecurity } from "../../../kafka/client/connection/security.ts";
import type { ZooKeeperSecurity } from "../../../zookeeper/client/security.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";

/** How the deployer connects to the cluster. */
export interface Reach {
  readonly host: Host;
  readonly spec: ClusterSpec;
  /** Undefined for plaintext. */
  readonly access: Access | undefined;
}

export interface Access {
  readonly kafka: ClientSecurity;
  readonly zookeeper: ZooKeeperSecurity;
}
