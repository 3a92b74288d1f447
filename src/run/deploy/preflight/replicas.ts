import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { partitionName } from "../../../admin/partitions.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { brokerHosts, hostOfBroker } from "../cluster-file/brokers.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { hasMoved } from "../identity/addresses.ts";
import { onlyCopies, possibleHolders } from "../plan/only-copies.ts";
import { belowMinIsr, tooWide } from "../plan/replicas.ts";
import { placeText } from "../remote/fleet.ts";
import type { SiteFacts } from "../survey/facts.ts";

/** The checks of what a plan does to the partitions. */

/** `restarted` are the only nodes that a restart touches. It can't give up copies, and leaves that to a deploy. */
export function checkOnlyCopies(spec: ClusterSpec, survey: SiteFacts, restarted?: readonly number[]): Finding[] {
  const accept = `To give them up, ${restarted === undefined ? "add" : "run odradek deploy with"} --accept-data-loss.`;
  const isTouched = (id: number): boolean => restarted?.includes(hostOfBroker(id)) ?? true;
  const nameOf = (id: number): string => {
    const visit = [...survey.departed, ...survey.servers].find(({ place }) => place.id === hostOfBroker(id));
    if (visit === undefined) return `broker ${id}`;
    return visit.place.id === id ? placeText(visit.place) : `broker ${id} on ${placeText(visit.place)}`;
  };
  if (survey.cluster.brokers.size === 0) {
    const toFindOut = survey.servers.some(hasMoved)
      ? `To keep them, move or clone that server too, and list it in ${spec.file} at its new address.`
      : `Run "systemctl start zookeeper kafka${spec.sharesHosts === true ? " kafka-N" : ""}" ` +
        "on the other servers to find out, and not on this one.";
    return possibleHolders(spec, survey)
      .filter(isTouched)
      .map((id) =>
        problem(
          "only-replica",
          `${nameOf(id)}: its data is missing or leaves the cluster. No broker responds, ` +
            "so it is unknown whether that includes the only in-sync copy of any partitions.",
          `${toFindOut} ${accept}`,
        ),
      );
  }
  const copies = onlyCopies(spec, survey)
    .filter(({ holders }) => holders.some(isTouched))
    .map((copy) => ({ ...copy, where: copy.holders.map(nameOf).join(" and ") }));
  return [...new Set(copies.map(({ where }) => where))].map((where) => {
    const here = copies.filter((copy) => copy.where === where);
    return problem(
      "only-replica",
      `${where}: the plan gives up the only in-sync copy of ${counted(here.length, "partition")}, ` +
        `and the records that no other replica has: ${here.map(partitionName).join(", ")}.`,
      here.some(({ isOffline }) => isOffline)
        ? `To keep the records, bring that broker back with its data. ${accept}`
        : `To keep the records, give the new server an id of its own, so that this one is drained. ${accept}`,
    );
  });
}

export function checkRoom(spec: ClusterSpec, survey: SiteFacts): Finding[] {
  const short = belowMinIsr(spec, survey);
  if (short.length > 0)
    return [
      problem(
        "min-isr-too-high",
        `min.insync.replicas would be more than the replicas of ${someOf(short)}.`,
        `Remove it from ${spec.file}. Its default rises only when every topic has enough replicas.`,
      ),
    ];
  const topics = tooWide(spec, survey);
  if (topics.length === 0) return [];
  const { length } = brokerHosts(spec);
  return [
    warning(
      "too-few-brokers",
      `${counted(length, spec.sharesHosts === true ? "host" : "broker")} will remain, ` +
        `so these topics will have only ${counted(length, "replica")}: ${topics.join(", ")}.`,
      `To keep their replicas, add a host to ${spec.file}.`,
    ),
  ];
}
