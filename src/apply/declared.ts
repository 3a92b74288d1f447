import { isOwnTopic } from "../admin/own-topics.ts";
import type { Acl } from "../kafka/protocol/acls.ts";
import type { Quota } from "../kafka/protocol/quotas.ts";
import type { ScramMechanism } from "../kafka/security/sasl/mechanism.ts";

/** What a file says that a cluster has. Each `place` is the file and the line. */
export interface Declared {
  /** Prefixes of names, or `EVERYTHING`. */
  readonly owns: readonly string[];
  readonly topics: readonly DeclaredTopic[];
  readonly users: readonly DeclaredUser[];
  readonly acls: readonly DeclaredAcl[];
  readonly quotas: readonly (Placed & Quota)[];
}

export interface Placed {
  readonly place: string;
}

/** What is undefined gets its default in a new topic, and stays as it is in an existing one. */
export interface DeclaredTopic extends Placed {
  readonly name: string;
  readonly partitions: number | undefined;
  readonly replicationFactor: number | undefined;
  readonly isProtected: boolean | undefined;
  readonly configs: Readonly<Record<string, string>>;
}

export interface DeclaredAcl extends Placed {
  /** As it is written. */
  readonly acl: Acl;
  /** For the entry's principals that seem to be parts of one certificate's subject: that subject. */
  readonly splitSubjects: ReadonlyMap<string, string>;
}

export interface DeclaredUser extends Placed {
  readonly name: string;
  readonly password: { readonly variable: string } | { readonly file: string } | undefined;
  readonly mechanisms: readonly ScramMechanism[];
  readonly iterations: number | undefined;
}

export const EVERYTHING = "*";

/** Only a file that owns everything owns what has no name, such as the cluster or a default quota. */
export function isOwned({ owns }: Pick<Declared, "owns">, name: string | null | undefined): boolean {
  return owns.some((prefix) => prefix === EVERYTHING || name?.startsWith(prefix) === true);
}

/** An ACL belongs to the owner of its resource, who thereby decides who has access. */
export function ownsAcl(declared: Declared, { resourceType, name }: Acl): boolean {
  return isOwned(declared, resourceType === "Cluster" ? undefined : name);
}

/** Kafka and its hosted variants begin the names of their own topics with two underscores. */
export function isReservedTopic(name: string): boolean {
  return name.startsWith("__") || isOwnTopic(name);
}
