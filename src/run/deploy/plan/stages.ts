import type { ClusterSpec } from "../cluster-file/spec.ts";
import type { SecretFiles } from "../security/secret-files.ts";
import type { Access } from "../survey/reach.ts";
import type { Step } from "./steps.ts";

/**
 * One roll of a change that takes several, because nodes that are two stages apart could not talk to each other.
 *
 * Nothing records how far a run has got. A list of stages begins with the furthest one that any server's files show,
 * which costs nothing if it is complete. Only that first stage starts what is down, changes hosts and changes programs.
 */
export interface Stage {
  /** Undefined for a stage that only keeps the cluster as it is. */
  readonly title: string | undefined;
  /** What the node files are made from. All stages have the same nodes. */
  readonly spec: ClusterSpec;
  readonly secretFiles: SecretFiles | undefined;
  /** With the ports of `spec`, it must reach each node both before and after its restart. */
  readonly access: Access | undefined;
  /** Done when all nodes have the stage's files and the cluster is healthy. */
  readonly after?: readonly Step[];
}
