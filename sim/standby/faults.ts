import type { SimNode } from "../../src/host/sim/node.ts";
import { must } from "../../src/lib/assert.ts";
import type { Fault } from "../fault-plan.ts";
import { OTHER_POLICIES, type Applications } from "./applications.ts";
import type { StandbyKind } from "./draw.ts";
import type { Operator } from "./operator.ts";
import type { Site } from "./sites.ts";

export interface Machines {
  readonly source: Site;
  readonly standby: Site;
  readonly operator: Operator;
  readonly applications: Applications;
}

/** Begins a fault, and returns what ends it. The source never loses power, so it keeps what it has acknowledged. */
export function inject(
  { source, standby, operator, applications }: Machines,
  { kind, dice }: Pick<Fault<StandbyKind>, "kind" | "dice">,
): () => void {
  const [, die = 0, , secondDie = 0] = dice;
  const { net } = source.world;
  const { disk } = operator.node;
  const oneOf = (nodes: readonly SimNode[]): SimNode => must(nodes[die % nodes.length], "a node");
  const allButOne = (nodes: readonly SimNode[]): SimNode[] => nodes.filter((node) => node !== oneOf(nodes));
  const withZooKeeper = secondDie % 3 > 0;
  switch (kind) {
    case "kill-follower":
      operator.node.kill();
      return () => operator.boot();
    case "follower-power-loss":
      operator.node.powerLoss();
      return () => operator.boot();
    case "full-disk":
      disk.options.capacityBytes = disk.files.usedBytes + (die % 8000);
      return () => void (disk.options.capacityBytes = Infinity);
    case "cut-link":
      net.partition([operator.node], die % 2 === 0 ? source.machines : [oneOf(source.brokers)]);
      return () => net.heal();
    case "kill-source-broker":
      return crash(source, [oneOf(source.brokers)]);
    case "kill-source":
      return crash(source, source.machines);
    case "kill-source-majority":
      return crash(source, [...allButOne(source.brokers), ...(withZooKeeper ? source.members : [])]);
    case "staggered-transactions":
      return applications.stagger();
    case "change-policy":
      return applications.changePolicy(must(OTHER_POLICIES[die % OTHER_POLICIES.length], "a policy"));
    case "kill-broker":
      return crash(standby, [oneOf(standby.brokers)]);
    case "pause-broker":
      return pause(oneOf(standby.brokers));
    case "kill-member":
      return crash(standby, [oneOf(standby.members)]);
    case "kill-standby":
      return crash(standby, standby.machines);
    case "kill-standby-majority":
      return crash(standby, [...allButOne(standby.brokers), ...(withZooKeeper ? allButOne(standby.members) : [])]);
    case "standby-power-loss":
      return crash(standby, standby.machines, "powerLoss");
  }
}

function crash(site: Site, nodes: readonly SimNode[], how: "kill" | "powerLoss" = "kill"): () => void {
  for (const node of nodes) node[how]();
  return () => {
    for (const node of nodes) site.restart(node);
  };
}

function pause(node: SimNode): () => void {
  if (node.up && !node.paused) node.pause();
  return () => {
    if (node.up && node.paused) node.resume();
  };
}
