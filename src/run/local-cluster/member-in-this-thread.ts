import type { RealHost } from "../../host/real/host.ts";
import { observed, type Observed } from "../node/metrics-endpoint.ts";
import { ObservedMember } from "../node/observed-member.ts";
import { isNodeCountWarning } from "./layout.ts";
import type { NodeMember, NodeMemberOptions } from "./node-member.ts";

/** Resolves when the member joins elections, or serves standalone. A member that fails later ends its thread. */
export async function startMemberInThisThread(
  host: RealHost,
  { zookeeperProperties, areWarningsLogged }: NodeMemberOptions,
): Promise<NodeMember> {
  const isReported = areWarningsLogged === true ? (): boolean => true : isNodeCountWarning;
  const running = await ObservedMember.start(host, zookeeperProperties, undefined, isReported);
  let observer: Observed | undefined;
  return {
    name: "member",
    observe: () => (observer ??= observed(host, "member", () => running.member)).observe(),
    unready: () => Promise.resolve(running.member.unready),
    close: () => running.close(),
  };
}
