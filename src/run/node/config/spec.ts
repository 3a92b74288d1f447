import type { Address } from "../../../lib/network/address.ts";
import type { Properties, Property } from "../../../lib/java/properties.ts";
import type { NodeSecurity } from "../security/settings.ts";

/** Who runs the node: `odradek up` or the kit, `odradek deploy` with one of its two engines, or the image. */
export type NodeKind = "local" | "deployed" | "apache" | "container";

/**
 * One node. The flags of `odradek up`, cluster.yaml and the image's variables are each parsed into this. What is
 * undefined is left to the server's `settings`, or else to its own default.
 */
export interface NodeSpec {
  readonly kind: NodeKind;
  /** Where messages say that a derived setting comes from. */
  readonly source: Pick<Property, "origin" | "line">;
  readonly security?: NodeSecurity | undefined;
  readonly broker?: BrokerSpec;
  readonly member?: MemberSpec;
}

export interface BrokerSpec {
  readonly id?: number;
  readonly rack?: string | undefined;
  readonly oneReplicaPerRack?: boolean;
  readonly listener?: Address;
  readonly advertised?: Address;
  readonly logDirs?: readonly string[];
  /** The members of the broker's own cluster. */
  readonly zookeeper?: { readonly servers: readonly Address[]; readonly chroot: string } | undefined;
  /** `isInternalOnly` leaves the users' topics to Kafka's defaults. `replicas` replaces the number that suits the brokers. */
  readonly replication?:
    | { readonly brokers: number; readonly replicas?: number | undefined; readonly isInternalOnly?: boolean }
    | undefined;
  /** Only Apache's brokers need it: their default is 1, whatever a topic's replicas. */
  readonly statesMinIsr?: boolean;
  /** Whether it is known to stay the only broker. */
  readonly isAlone?: boolean;
  readonly metrics?: Port | undefined;
  /** The user's, which win. */
  readonly settings?: Properties;
}

export interface MemberSpec {
  readonly dataDir?: string;
  readonly dataLogDir?: string;
  readonly client?: Port | undefined;
  readonly ensemble?: readonly Peer[];
  readonly metricsPort?: number | undefined;
  /** The user's, which win. */
  readonly settings?: Properties;
}

export interface Port {
  /** Undefined listens on all addresses. */
  readonly host?: string | undefined;
  readonly port: number;
}

export interface Peer {
  readonly id: number;
  readonly host: string;
  readonly quorumPort: number;
  readonly electionPort: number;
}
