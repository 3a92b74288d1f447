import type { SimNode } from "../../src/host/sim/node.ts";
import type { World } from "../../src/host/sim/world.ts";

const [QUORUM_PORT, ELECTION_PORT] = [2888, 3888];

type Inject = (net: World["net"], victim: SimNode, others: readonly SimNode[]) => void;

function dropPort(port: number): Inject {
  return (net, victim, others) => {
    net.drop(others, victim, port);
    for (const other of others) net.drop([victim], other, port);
  };
}

/** Failures of one member, during which the others must serve. `net.heal` and `disk.thaw` end them. */
export const LASTING_FAULTS = {
  "is silent": (net, victim) => net.isolate(victim),
  "is cut from the others": (net, victim, others) => net.partition([victim], others),
  "cannot send": (net, victim, others) => net.partition([victim], others, { oneWay: true }),
  "cannot receive": (net, victim, others) => net.partition(others, [victim], { oneWay: true }),
  "is cut from one other": (net, victim, others) => net.partition([victim], others.slice(0, 1)),
  "is cut from one other on the quorum port": (net, victim, others) =>
    dropPort(QUORUM_PORT)(net, victim, others.slice(0, 1)),
  "is cut on the quorum port": dropPort(QUORUM_PORT),
  "is cut on the election port": dropPort(ELECTION_PORT),
  "rejects connections to its quorum port": (net, victim, others) => net.reject(others, victim, QUORUM_PORT),
  "has a hung disk": (_net, victim) => victim.disk.hang(),
  "takes 8 s for each fsync": (_net, victim) => victim.disk.hang({ of: ["sync"], ms: 8000 }),
} satisfies Record<string, Inject>;

export type LastingFault = keyof typeof LASTING_FAULTS;
