import type { Member } from "../../zookeeper/config/ensemble.ts";
import type { ContainerSecurity } from "./node-security.ts";
import type { Settings } from "./settings.ts";
import type { Variables } from "./variables.ts";

export interface Roles {
  readonly hasBroker: boolean;
  readonly hasMember: boolean;
  /** Whether the member runs only because the broker needs one: no variable or file configures it. */
  readonly isEmbedded: boolean;
  /** The members that the variables list. Empty for a standalone member, and if only zookeeper.connect names them. */
  readonly servers: readonly Member[];
  readonly memberId: number | undefined;
}

export interface Given {
  readonly variables: Variables;
  readonly broker: Settings;
  readonly member: Settings;
  readonly security: ContainerSecurity | undefined;
  /** Whether any variable or file is meant for that server. */
  readonly namesBroker: boolean;
  readonly namesMember: boolean;
}
