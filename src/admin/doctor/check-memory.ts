import type { MemoryPressure } from "../../host/memory-pressure.ts";
import { stateAction, stateName } from "../../host/state-limits.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { sizeText } from "../../lib/text/wording.ts";
import { problem, warning, type Finding } from "../finding.ts";
import { isDemoted } from "./check-broker-faults.ts";
import type { Facts } from "./facts.ts";

export function checkMemory({ cluster }: Facts): Finding[] {
  const { brokers = [], members = [] } = cluster ?? {};
  return [
    ...brokers.flatMap(({ id, memory = [] }) => memory.map((one) => findingOf(`Broker ${id}`, one))),
    ...brokers
      .filter(
        ({ id, registered, advertised }) =>
          registered && advertised?.error === "ERR_NOT_A_BROKER" && !isDemoted(cluster, id),
      )
      .map(({ id }) =>
        warning(
          "memory-unknown",
          `Broker ${id} does not respond, so its memory was not checked. It may be at its limit of connections.`,
          'Search its log for "Rejected connection" and "Refused connection".',
        ),
      ),
    ...members.flatMap(({ address, state }) =>
      (state.kind === "serving" ? (state.memory ?? []) : []).map((one) =>
        findingOf(`The ZooKeeper member at ${formatAddress(address)}`, one),
      ),
    ),
  ];
}

function findingOf(server: string, { kind, percent, holders }: MemoryPressure): Finding {
  if (kind === "heap")
    return problem(
      "heap-almost-full",
      `${server} uses ${percent} % of its heap.`,
      "Raise ODRADEK_MEMORY and restart it (docs/operate/sizing.md).",
    );
  const uses = `${server} uses ${percent} % of its memory for client state, much of it for ${stateName(kind)}`;
  const named = holders.map(({ name, bytes }) => `${JSON.stringify(name)} (about ${sizeText(bytes)})`);
  const who =
    named.length === 0
      ? "It knows no large holder: they belong to many clients, or are from before a restart or a failover."
      : `The largest holders that it has seen are ${named.join(", ")}.`;
  const fix = `${stateAction(kind)}.`;
  return percent < 100
    ? warning("state-near-limit", `${uses}. ${who}`, fix)
    : problem("state-at-limit", `${uses}, and refuses new ones from those who hold the most. ${who}`, fix);
}
