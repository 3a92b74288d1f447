import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { brokerHosts, brokersAmong } from "../cluster-file/brokers.ts";
import { membersOf, type ClusterSpec, type Service } from "../cluster-file/spec.ts";
import { isMajority } from "../plan/member-change.ts";
import { alterCommand, presentMinIsr, widenings } from "../plan/replicas.ts";
import { updatesOf, type Step } from "../plan/steps.ts";
import { commonView, isBrokerListening, isSameNode, isServing, type SiteFacts } from "../survey/facts.ts";
import { serviceHealth } from "../survey/health.ts";

/** What clients will notice of these steps. */
export function checkAvailability(spec: ClusterSpec, survey: SiteFacts, steps: readonly Step[]): Finding[] {
  const unknown = checkUnknownHealth(spec, survey, steps);
  return [
    ...(unknown.length > 0 ? unknown : checkUngatedRestarts(survey, steps)),
    ...checkTightTopics(spec, survey, steps),
    ...checkSingleReplicas(spec, survey, steps),
  ];
}

/** A plan restarts at once whatever it has not seen running, which includes what it could not see. */
function checkUnknownHealth(spec: ClusterSpec, survey: SiteFacts, steps: readonly Step[]): Finding[] {
  const members = membersOf(spec);
  const serving = members.filter((member) => isServing(survey.cluster, member));
  const isSpare = (service: Service): boolean => service === "zookeeper" && isMajority(serving, members);
  const ids = updatesOf(steps)
    .filter(({ gate }) => gate === undefined)
    .flatMap(({ place, stop }) => {
      const visit = survey.servers.find((one) => isSameNode(one.place, place));
      const isUnknown = (service: Service): boolean =>
        visit !== undefined && serviceHealth(spec, survey, visit, service) === "unknown";
      return stop.some((service) => isUnknown(service) && !isSpare(service)) ? place.id : [];
    });
  if (ids.length === 0) return [];
  return [
    problem(
      "health-unknown",
      `Node ${someOf([...new Set(ids)])} runs, but does not respond to this command, so its health is unknown. ` +
        "It would be restarted without waiting for the others, and clients that use it would see an outage.",
      `"odradek doctor -f ${spec.file}" looks for the cause. To accept the outage, add --allow-downtime.`,
    ),
  ];
}

/** Brokers go on serving without ZooKeeper, and the survey can't always tell that they do. */
function checkUngatedRestarts({ servers }: SiteFacts, steps: readonly Step[]): Finding[] {
  const listening = servers.filter(({ facts }) => facts !== undefined && isBrokerListening(facts));
  const stops = steps.flatMap((step) =>
    step.kind === "stop" && step.cause === "addresses"
      ? step.places.map((place) => ({ place, restart: [step.service] }))
      : [],
  );
  const ids = [...stops, ...updatesOf(steps).filter(({ gate }) => gate === undefined)]
    .filter(({ place }) => listening.some((one) => isSameNode(one.place, place)))
    .flatMap(({ place, restart }) => brokersAmong(place, restart).map(({ id }) => id));
  if (ids.length === 0) return [];
  const message =
    `Broker ${someOf([...new Set(ids)])} runs, but its health can't be checked, so it is restarted without waiting for the others. ` +
    "Clients that still use it will see an outage.";
  return [warning("outage", message, "")];
}

function rolledBrokers(steps: readonly Step[]): number[] {
  return updatesOf(steps)
    .flatMap(({ gate, place, stop }) => (gate === undefined ? [] : brokersAmong(place, stop)))
    .map(({ id }) => id);
}

function checkTightTopics(spec: ClusterSpec, survey: SiteFacts, steps: readonly Step[]): Finding[] {
  const restarted = rolledBrokers(steps);
  // The default never asks for every replica.
  const brokerMinimum = presentMinIsr(spec, survey, 1)?.highest ?? 1;
  const tight = (commonView(survey.cluster)?.topics ?? []).filter(({ name, partitions }) => {
    const minimum = survey.topicMinIsr?.get(name) ?? brokerMinimum;
    const needsAll = partitions.filter(({ replicas }) => replicas.length > 1 && replicas.length <= minimum);
    return needsAll.some(({ replicas }) => replicas.some((id) => restarted.includes(id)));
  });
  if (tight.length === 0) return [];
  return [
    warning(
      "outage",
      "Writes with acks=all will see an outage during each restart, where min.insync.replicas asks for every replica: " +
        `${someOf(tight.map(({ name }) => name))}.`,
      "To avoid that, first give these topics another replica, or a lower minimum.",
    ),
  ];
}

function checkSingleReplicas(spec: ClusterSpec, survey: SiteFacts, steps: readonly Step[]): Finding[] {
  const restarted = rolledBrokers(steps);
  const single = (commonView(survey.cluster)?.topics ?? [])
    .filter(({ partitions }) =>
      partitions.some(({ replicas }) => replicas.length === 1 && replicas.some((id) => restarted.includes(id))),
    )
    .map(({ name }) => name)
    .filter((name) => !widenings(spec, survey).some(({ topic }) => topic === name));
  if (single.length === 0) return [];
  const isPossible = survey.cluster.brokers.size > 1;
  const advice = isPossible
    ? `To avoid that, first run "${alterCommand(spec, survey.cluster.brokers.size)}".`
    : `To avoid that next time, run "${alterCommand(spec)}" after this deploy.`;
  return [
    warning(
      "single-replica",
      `A partition with one replica is unavailable while its broker restarts: ${someOf(single)}.`,
      brokerHosts(spec).length > 1 ? advice : "",
    ),
  ];
}
