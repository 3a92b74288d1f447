import type { RealHost } from "../../host/real/host.ts";
import { observed, type Observed } from "../node/metrics-endpoint.ts";
import { ObservedMember } from "../node/observed-member.ts";
import { isNodeCountWarning } from "./layout.ts";
import type { NodeMember, NodeMemberOptions } from "./node-member.ts";

/** Resolves when the member joins elections, or serves standalone. A member that fails later ends its thread. */
export async function startMemberInThisThread(
  real: RealHost,
  { zookeeperProperties, faults, areWarningsLogged }: NodeMemberOptions,
): Promise<NodeMember> {
  const faulty = faults && new (await import("./faults/faulty-host.ts")).FaultyHost(real, faults);
  const host = faulty?.host ?? real;
  const isReported = areWarningsLogged === true ? (): boolean => true : isNodeCountWarning;
  const running = await ObservedMember.start(host, zookeeperProperties, undefined, isReported);
  let observer: Observed | undefined;
  return {
    name: "member",
    observe: () => (observer ??= observed(host, "member", () => running.member)).observe(),
    setFaults: async (next) => faulty?.set(next),
    close: () => running.close(),
  };
}
