import { checkHealthReports, checkUnregistered } from "../../../admin/doctor/check-broker-faults.ts";
import { replacedLines } from "../../../admin/doctor/check-replaced.ts";
import { backupAgeLines } from "../../../admin/health/backup-age.ts";
import {
  brokerHealth,
  clusterHealth,
  hidingPort,
  isFull,
  isUp,
  type BrokerFacts,
  type ClusterFacts,
} from "../../../admin/health/facts.ts";
import { unfinishedOf, type SurveyGap } from "../../../admin/health/gaps.ts";
import { memberHealth, portHealth, type Health } from "../../../admin/health/health.ts";
import { namedImpactOn, observedServers } from "../../../admin/health/impact.ts";
import { isOffline, isUnderReplicated, partitionsWhere } from "../../../admin/health/predicates.ts";
import { clusterLosses, lossLines } from "../../../admin/health/recent-losses.ts";
import { standbyLines } from "../../../admin/health/standby-lag.ts";
import { BrokerProbes } from "../../../admin/health/survey-brokers.ts";
import { withoutRefusingLeaders } from "../../../admin/health/survey-unserved.ts";
import { surveyCluster } from "../../../admin/health/survey.ts";
import type { ClusterTarget } from "../../../admin/health/target.ts";
import { uncreatableText, uncreatableTopics } from "../../../admin/health/uncreatable-topics.ts";
import { unfinishedRestoreLines } from "../../../admin/health/unfinished-restores.ts";
import { memberText, portErrorText, portText } from "../../../admin/health/wording.ts";
import { existingCluster } from "../../../run/local-cluster/cluster-directory.ts";
import { runningCluster, UNIDENTIFIED_REASON } from "../../../run/local-cluster/cluster-lock.ts";
import { adminAccess } from "../../../run/local-cluster/security.ts";
import { clusterStatus, healthOf, type ClusterStatus } from "../../../run/local-cluster/status.ts";
import type { RegistryFacts } from "../../../run/deploy/schema-registry/health.ts";
import { expiryNotices, type ExpiryNotice } from "../../../host/tls/expiry.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { loadNode } from "../../../run/node/installed/files.ts";
import { suspensionReminder } from "../../print/retention.ts";
import type { Printable } from "../../../lib/text/printable.ts";
import { paintFor, type Paint } from "../../print/color.ts";
import { MISSING, paintedTable, type TonedCell } from "../../print/table.ts";
import { ExitCode } from "../../io/command-io.ts";
import { requireTarget, securedTarget, subjectOf, type SubjectOptions } from "../subject.ts";
import { impactLines, partitionLines, staleListLines } from "./partition-lines.ts";
import { absenceLines, expectedIn, localHome } from "../../../run/local-cluster/home.ts";
import { guarded } from "../../connection/subject-home.ts";

export interface StatusOptions extends SubjectOptions {
  readonly json?: boolean;
  readonly timeout: number;
}

/** Exits with 1 if the cluster is not healthy. */
export async function status(options: StatusOptions, io: AdminIo): Promise<number> {
  const subject = await subjectOf(options, io.host);
  if (subject.kind === "local") return localStatus(subject.directory, options, io);
  if (subject.kind === "remote")
    return surveyedStatus(await securedTarget(subject.target, [], options, io), options, io);
  const node = await loadNode(io.host, subject.files);
  const target = requireTarget(node);
  for (const error of [node.broker, node.member].flatMap((file) => file?.errors ?? [])) io.err(error.message);
  return surveyedStatus(await guarded(await securedTarget(target, [node], options, io), subject, io.host), options, io);
}

export async function surveyedStatus(
  target: ClusterTarget,
  options: Pick<StatusOptions, "json" | "timeout">,
  io: AdminIo,
  more?: { readonly lines: readonly string[]; readonly json: object },
  probedRegistries?: readonly RegistryFacts[],
  serverGaps: readonly SurveyGap[] = [],
): Promise<number> {
  const surveyed = await surveyCluster(io.host, target, {
    timeoutMs: options.timeout,
    thorough: false,
    asksLeaders: true,
    waitsForBusy: true,
  });
  const topics = surveyed.topics?.map(withoutRefusingLeaders);
  const cluster = { ...surveyed, topics };
  const faults = [...checkHealthReports(cluster), ...cluster.brokers.flatMap((one) => checkUnregistered(one) ?? [])];
  const strangers = target.security?.cluster?.strangers ?? [];
  const causes = [...strangers.slice(0, 1), ...faults]
    .map(({ message }) => message)
    .concat(replacedLines(cluster, target.replacements));
  const underReplicated = topics && partitionsWhere(topics, isUnderReplicated);
  const offline = topics && partitionsWhere(topics, isOffline);
  const serving = cluster.brokers.find(isUp)?.advertised?.address;
  const probes = new BrokerProbes(io.host, options.timeout, target.security);
  const [marked, minIsrs] = await Promise.all([
    serving && probes.markedTopics(serving, topics ?? []),
    serving && probes.minIsrs(serving, topics ?? []),
  ]);
  const { retentionSuspended, closedByRestore } = marked ?? {};
  const expiring = expiryNotices(cluster.security?.certificates ?? [], target.renewer);
  const hasFault = causes.length > 0 || closedByRestore !== undefined || expiring.some(({ expired }) => expired);
  const health = hasFault ? "down" : clusterHealth(cluster);
  const healthy = health === "healthy";
  const impact = namedImpactOn(topics ?? [], { ...(await withFullReplicas(cluster, probes)), minIsrs });
  const uncreatable = uncreatableTopics(cluster.brokers, topics);
  const gaps = unfinishedOf([...(cluster.gaps ?? []), ...probes.gaps, ...serverGaps]);
  const members = cluster.members.map(({ id, address, state }) => ({
    id: id ?? null,
    address: formatAddress(address),
    mode: state.kind === "serving" ? state.mode : null,
    error: state.kind === "serving" ? null : memberText(state),
    checked: checkedField(memberHealth(state)),
    problem: "problem" in state ? state.problem : undefined,
    build: state.kind === "serving" ? (state.build ?? null) : undefined,
  }));
  const unchecked = (cluster.uncheckedMembers ?? []).map(({ id, address, reason }) => ({
    id: id ?? null,
    address: formatAddress(address),
    mode: null,
    error: reason,
    checked: false,
  }));
  for (const { address, error } of unchecked) io.err(`the member at ${address} was not checked, because ${error}`);
  for (const { reason } of gaps) io.err(reason);
  for (const line of staleListLines(observedServers(cluster).members, topics !== undefined)) io.err(line);
  const controllers = cluster.kraft?.quorum?.voters.map(({ id, address, isInSync }) => ({
    id,
    address: address === undefined ? null : formatAddress(address),
    mode: isInSync ? (id === cluster.controllerId ? "leader" : "follower") : null,
  }));
  const brokers = cluster.brokers.map((broker) => ({
    id: broker.id,
    address: broker.advertised === undefined ? null : formatAddress(broker.advertised.address),
    up: isUp(broker),
    busy: broker.advertised?.isBusy,
    controller: broker.id === cluster.controllerId,
    error: brokerError(broker, cluster),
    checked: checkedField(brokerHealth(broker, cluster)),
    build: broker.build,
    fullDirectories: isFull(broker) ? broker.fullDirectories : undefined,
  }));
  const registries = probedRegistries?.map(({ id, address, error }) => ({
    id,
    address: formatAddress(address),
    up: error === undefined,
    error: error === undefined ? null : portErrorText(error),
    checked: checkedField(portHealth({ error })),
  }));
  const losses = clusterLosses(cluster.brokers);
  if (options.json === true) {
    const partitionLists = { underReplicated: underReplicated ?? null, offline: offline ?? null };
    const clusterId = cluster.clusterId ?? null;
    io.out(
      JSON.stringify({
        healthy,
        checked: checkedField(health),
        clusterId,
        members: [...members, ...unchecked],
        controllers,
        brokers,
        registries,
        ...partitionLists,
        impact,
        uncreatableTopics: uncreatable.length === 0 ? undefined : uncreatable,
        ...losses,
        retentionSuspended,
        closedByRestore,
        backup: cluster.backup,
        standbys: cluster.standbys,
        expiringCertificates: expiring.length === 0 ? undefined : expiring,
        causes: causes.length === 0 ? undefined : causes,
        unchecked: gaps.length === 0 ? undefined : gaps,
        ...more?.json,
      }),
    );
  } else {
    const paint = paintFor(io.terminal);
    const rows = [
      ...members.map(({ id, address, mode, error, checked, problem, build }) => [
        "zookeeper",
        String(id ?? MISSING),
        address,
        mode === null
          ? failureCell(error, checked)
          : problem === undefined
            ? good(mode)
            : doubtful(`${mode}, but ${problem.reason}`),
        buildCell(build),
      ]),
      ...unchecked.map(({ id, address }) => [
        "zookeeper",
        String(id ?? MISSING),
        address,
        doubtful("not checked"),
        MISSING,
      ]),
      ...(controllers ?? []).map(({ id, address, mode }) => [
        "controller",
        String(id),
        address ?? MISSING,
        mode === null ? bad("down, or behind the leader") : good(mode),
        MISSING,
      ]),
      ...brokers.map(({ id, address, controller, busy, error, checked, build, fullDirectories }) => [
        "broker",
        String(id),
        address ?? MISSING,
        error === null ? upCell(controller, fullDirectories, busy) : failureCell(error, checked),
        buildCell(build),
      ]),
      ...(registries ?? []).map(({ id, address, error, checked }) => [
        "registry",
        String(id),
        address,
        error === null ? good("up") : failureCell(error, checked),
        MISSING,
      ]),
    ];
    for (const line of impactLines(impact, paint)) io.out(line);
    if (rows.length > 0)
      for (const line of paintedTable(["SERVICE", "ID", "ADDRESS", "STATE", "BUILD"], rows, paint)) io.out(line);
    for (const line of [
      ...causes.map((cause) => paint("bad", cause)),
      ...uncreatable.map(uncreatableText),
      ...partitionLines({ underReplicated, offline, impact, unchecked: gaps }, paint),
      ...unfinishedRestoreLines(closedByRestore),
      ...lossLines(losses),
      ...(more?.lines ?? []),
    ])
      io.out(line);
    for (const line of [...backupAgeLines(cluster.backup), ...(cluster.standbys ?? []).flatMap(standbyLines)])
      io.out(line);
    for (const line of suspensionReminder(retentionSuspended)) io.out(line);
    for (const line of expiryLines(expiring)) io.out(line);
  }
  if (!healthy) for (const line of hints(cluster, health)) io.err(line);
  return healthy ? ExitCode.ok : ExitCode.failed;
}

async function withFullReplicas(
  cluster: ClusterFacts,
  probes: BrokerProbes,
): Promise<ReturnType<typeof observedServers>> {
  const { brokers, members } = observedServers(cluster);
  const full = await Promise.all(
    cluster.brokers.map(
      async ({ id, advertised, fullDirectories }) =>
        advertised && probes.fullReplicas(advertised.address, id, fullDirectories),
    ),
  );
  return { members, brokers: brokers.map((broker, at) => ({ ...broker, full: full[at] })) };
}

/** The JSON has `checked: false` for what is unknown, and otherwise no such field. */
function checkedField(health: Health): false | undefined {
  return health === "unknown" ? false : undefined;
}

const good = (text: string): TonedCell => ({ text, tone: "good" });
const doubtful = (text: string): TonedCell => ({ text, tone: "warn" });
const bad = (text: string): TonedCell => ({ text, tone: "bad" });

function failureCell(error: string | null, checked: false | undefined): TonedCell {
  return checked === false ? doubtful(`unknown: ${error}`) : bad(`down: ${error}`);
}

function upCell(isController: boolean, fullDirectories: readonly string[] | undefined, isBusy = false): TonedCell {
  const text = ["up", isController && "controller", isBusy && "busy", fullDirectories && "disk full"]
    .filter(Boolean)
    .join(", ");
  if (fullDirectories !== undefined) return bad(text);
  return isBusy ? doubtful(text) : good(text);
}

function buildCell(build: string | null | undefined): string {
  return build === undefined ? MISSING : (build ?? "not reported");
}

function brokerError({ registered, advertised }: BrokerFacts, cluster: ClusterFacts): string | null {
  if (advertised?.error !== undefined) return portText(advertised);
  const hiding = hidingPort(cluster);
  if (!registered && hiding !== undefined) return portText(hiding);
  return registered ? null : `not registered ${cluster.kraft ? "with the controllers" : "in ZooKeeper"}`;
}

function hints({ bootstrap, topics, controllerId }: ClusterFacts, health: Health): string[] {
  const failed = bootstrap.flatMap((port) =>
    port.error === undefined || (topics !== undefined && port.error !== "ERR_OTHER_CLUSTER")
      ? []
      : `${formatAddress(port.address)}: ${portText(port)}`,
  );
  return [
    ...failed,
    ...(topics !== undefined && controllerId === undefined ? ["the cluster has no controller"] : []),
    `${health === "unknown" ? "health unknown" : "not healthy"}: odradek doctor, with the same options, shows the causes and their fixes`,
  ];
}

async function localStatus(directory: string, options: StatusOptions, io: AdminIo): Promise<number> {
  const cluster = await existingCluster(directory);
  const expected = expectedIn(io.host, localHome(cluster));
  const access = expected.guard(await adminAccess(io.host, cluster));
  const running = await runningCluster(directory);
  const told = await clusterStatus(io.host, cluster.nodes, running?.nodes ?? {}, options.timeout, access);
  if (options.json === true) io.out(JSON.stringify({ supervisor: running?.pid ?? null, ...told }));
  else for (const line of lines(told, paintFor(io.terminal))) io.out(line);
  const members = told.nodes.map((node) => healthOf(node, "member"));
  for (const line of staleListLines(members, told.offline !== undefined)) io.err(line);
  for (const { reason } of told.unchecked ?? []) io.err(reason);
  const isAbsent = told.nodes.every(({ member, broker }) => member === undefined && !broker);
  for (const line of absenceLines(expected, isAbsent)) io.err(line);
  if (running !== undefined && running.pid === undefined)
    io.err(`the cluster's process ids are unknown: ${UNIDENTIFIED_REASON}`);
  return told.healthy ? ExitCode.ok : ExitCode.failed;
}

function lines(
  {
    nodes,
    underReplicated,
    offline,
    impact,
    uncreatableTopics: uncreatable = [],
    retentionSuspended,
    closedByRestore,
    backup,
    standbys = [],
    expiringCertificates,
    unchecked,
    ...losses
  }: ClusterStatus,
  paint: Paint,
): Printable[] {
  const rows = nodes.map(({ id, pid, member, broker, controller, build, fullDirectories, unknown = [] }) => [
    String(id),
    pid === undefined ? "-" : String(pid),
    member === undefined ? silentCell(unknown.includes("member")) : good(member),
    broker ? upCell(controller, fullDirectories) : silentCell(unknown.includes("broker")),
    buildCell(build),
  ]);
  return [
    ...impactLines(impact, paint),
    ...paintedTable(["NODE", "PROCESS", "ZOOKEEPER", "BROKER", "BUILD"], rows, paint),
    ...uncreatable.map(uncreatableText),
    ...partitionLines({ underReplicated, offline, impact, unchecked }, paint),
    ...unfinishedRestoreLines(closedByRestore),
    ...lossLines(losses),
    ...backupAgeLines(backup),
    ...standbys.flatMap(standbyLines),
    ...suspensionReminder(retentionSuspended),
    ...expiryLines(expiringCertificates),
  ];
}

function silentCell(isUnknown: boolean): TonedCell {
  return isUnknown ? doubtful("unknown") : bad("down");
}

function expiryLines(notices: readonly ExpiryNotice[] = []): string[] {
  return notices.flatMap(({ message, fix }) => [message, `  ${fix}`]);
}
