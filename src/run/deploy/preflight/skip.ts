import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { isUnderMinIsr, partitionsWhere, replicationFactor } from "../../../admin/health/predicates.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { brokersOf, hostOfBroker, isBroker } from "../cluster-file/brokers.ts";
import {
  CONTROLLER,
  controllersOf,
  membersOf,
  type ClusterSpec,
  type MemberSpec,
  type Service,
} from "../cluster-file/spec.ts";
import { differingIds, ensembleOf } from "../plan/ensemble.ts";
import { isMajority } from "../plan/member-change.ts";
import { presentMinIsr } from "../plan/replicas.ts";
import { updatesOf, type Step } from "../plan/steps.ts";
import { placeText } from "../remote/fleet.ts";
import { commonView, skippedIds, type SiteFacts } from "../survey/facts.ts";
import { on } from "./servers.ts";

/** The checks of a run with --skip. A skipped node is taken for down, whatever it is. */

const survives = (voters: readonly MemberSpec[], down: readonly number[]): boolean =>
  isMajority(
    voters.filter(({ id }) => !down.includes(id)),
    voters,
  );

export function checkSkipped(spec: ClusterSpec, survey: SiteFacts): Finding[] {
  const skipped = skippedIds(survey);
  if (skipped.length === 0) return [];
  const findings = survey.servers
    .filter(({ place }) => skipped.includes(place.id))
    .flatMap(({ place }) =>
      on(place, [
        warning("skipped", "it is skipped, and stays as it is.", "When it is back, run the command without --skip."),
      ]),
    );
  const members = membersOf(spec);
  const lacksQuorum = (voters: readonly MemberSpec[]): boolean => voters.length > 0 && !survives(voters, skipped);
  if (lacksQuorum(members) || lacksQuorum(controllersOf(spec)))
    findings.push(
      problem(
        "skip-quorum",
        `Without node ${someOf(skipped)}, the ${members.length > 0 ? "ZooKeeper members" : "controllers"} have no quorum.`,
        `Bring it back. If it is lost, give it a new address in ${spec.file}, or remove it.`,
      ),
    );
  const holders = commonView(survey.cluster)?.topics.flatMap(({ partitions }) =>
    partitions.flatMap(({ replicas }) => replicas),
  );
  const wanted = new Set(brokersOf(spec).map(({ id }) => id));
  const leaves = survey.departed.length > 0 || holders?.some((id) => !wanted.has(id)) === true;
  if (leaves || differingIds(ensembleOf(spec, survey).members, members).length > 0)
    findings.push(
      problem(
        "skip-hosts",
        `No node can leave or move, and no member join, while node ${someOf(skipped)} is skipped: ` +
          "it would come back to another cluster than it knows.",
        `Bring it back first. If it is lost, give it a new address in ${spec.file}, or remove it.`,
      ),
    );
  return findings;
}

/** What goes wrong in these steps only because a node is missing. */
export function checkDowntime(
  spec: ClusterSpec,
  survey: SiteFacts,
  steps: readonly Step[],
  isIrreversible = false,
): Finding[] {
  const skipped = skippedIds(survey);
  if (skipped.length === 0) return [];
  const isStaged = steps.some(
    (step) => (step.kind === "begin" && step.stage.title !== undefined) || step.kind === "quorum",
  );
  if (isStaged || isIrreversible)
    return [
      problem(
        "skip-stages",
        "A change of security, of the protocol or of the controllers needs every node: " +
          `node ${someOf(skipped)} might not be able to join the cluster afterwards.`,
        "Bring that node back first.",
      ),
    ];
  const restarts = updatesOf(steps).filter(({ gate }) => gate !== undefined);
  const refusal = (what: string): Finding =>
    problem(
      "skip-downtime",
      `While node ${someOf(skipped)} is down, ${what}.`,
      "Bring that node back first. To accept an outage during each restart, add --allow-downtime.",
    );
  const topics = commonView(survey.cluster)?.topics ?? [];
  const minimums = new Map<number, number>();
  const brokerMinimum = (replicas: number): number =>
    minimums.getOrInsertComputed(replicas, () => presentMinIsr(spec, survey, replicas)?.highest ?? 1);
  return spec.nodes.flatMap((node) => {
    const stopped = restarts.filter(({ place }) => place.id === node.id).flatMap(({ stop }) => stop);
    const isUp = (id: number): boolean => ![node.id, ...skipped].includes(hostOfBroker(id));
    const losesQuorum = (service: Service, voters: readonly MemberSpec[]): boolean =>
      stopped.includes(service) && survives(voters, [node.id]) && !survives(voters, [node.id, ...skipped]);
    const harmed = (minimumOf: (topic: string, replicas: number) => number): string[] =>
      partitionsWhere(stopped.some(isBroker) ? topics : [], (partition, { name }) => {
        const { replicas } = partition;
        const factor = replicationFactor(partition);
        const minimum = Math.min(minimumOf(name, factor), factor);
        const hosts = replicas.map(hostOfBroker);
        const isAffected = hosts.includes(node.id) && hosts.some((id) => skipped.includes(id));
        // Each restart waits until the replicas that are not skipped are in sync.
        return isAffected && isUnderMinIsr({ ...partition, leader: node.id, isr: replicas.filter(isUp) }, minimum);
      });
    const offline = harmed(() => 1);
    const short = harmed((topic, factor) => survey.topicMinIsr?.get(topic) ?? brokerMinimum(factor)).filter(
      (name) => !offline.includes(name),
    );
    const names = (list: readonly string[]): string => `${counted(list.length, "partition")} (${someOf(list)})`;
    return [
      losesQuorum("zookeeper", membersOf(spec)) && "leave ZooKeeper without a quorum",
      losesQuorum(CONTROLLER, controllersOf(spec)) && "leave the controllers without a quorum",
      offline.length > 0 && `take ${names(offline)} offline`,
      short.length > 0 && `leave ${names(short)} below min.insync.replicas, where writes with acks=all fail`,
    ].flatMap((what) => (what === false ? [] : refusal(`restarting ${placeText(node)} would ${what}`)));
  });
}
