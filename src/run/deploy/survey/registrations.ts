import { paths } from "../../../kafka/znodes/paths.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import { ErrorCode } from "../../../zookeeper/client/vocabulary.ts";
import type { MemberSpec } from "../cluster-file/spec.ts";
import { withEnsemble } from "../security/znodes.ts";
import { isSameNode } from "./facts.ts";
import type { Reach } from "./reach.ts";

/** The ids of the brokers that have a session. Undefined if none of these members responds. */
export function registeredBrokers(reach: Reach, members: readonly MemberSpec[]): Promise<number[] | undefined> {
  const nodes = reach.spec.nodes.map((node) => ({ ...node, isMember: members.some((one) => isSameNode(one, node)) }));
  return withEnsemble({ ...reach, spec: { ...reach.spec, nodes } }, async (client) => {
    const listed = await client.getChildren(paths.brokerIds);
    if (listed.ok) return listed.value.children.map(Number);
    return listed.code === ErrorCode.noNode ? [] : undefined;
  }).catch(ignoreOperational);
}
