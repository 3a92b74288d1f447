import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { minOf } from "../../../lib/collections/lists.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { brokerHosts } from "../cluster-file/brokers.ts";
import { CONTROLLER, controllersOf, type ClusterSpec } from "../cluster-file/spec.ts";
import { checkFullStop, fullStopCause } from "../engine/full-stop.ts";
import { unitPath } from "../layout.ts";
import { differingIds, ensembleOf } from "../plan/ensemble.ts";
import { isSameRelease } from "../plan/planned-server.ts";
import { engineFindings } from "../preflight/release.ts";
import { on } from "../preflight/servers.ts";
import { quorumIn, type Release, type SiteFacts } from "../survey/facts.ts";
import { firstDirectoryId } from "./format.ts";
import { controllerOwner, progressOf, protocolIn, settingOf, type Progress } from "./progress.ts";
import { removedSettings } from "./removed-settings.ts";
import { BOOTSTRAP, controllerId, PROTOCOL, withMembers } from "./settings.ts";
import { raisedVersion } from "./stages.ts";
import {
  BRIDGE,
  BRIDGE_TARBALL,
  compareLines,
  hasZooKeeper,
  isOlderLine,
  levelOf,
  lineOf,
  NEWEST_TARBALL,
  SHARED_PROTOCOL,
  versionOfLevel,
} from "./versions.ts";
import { Voters } from "./voters.ts";

/** The checks of an upgrade, up to Kafka 4: no stage is skipped, and no way back is taken that does not exist. */

interface Subject {
  readonly spec: ClusterSpec;
  readonly survey: SiteFacts;
  readonly release: Release;
  readonly progress: Progress;
}

/** `hasOtherStages`: whether the cluster's secrets are being replaced. */
export function checkUpgrade(
  spec: ClusterSpec,
  survey: SiteFacts,
  release: Release,
  hasOtherStages: boolean,
): Finding[] {
  const subject = { spec, survey, release, progress: progressOf(spec, survey) };
  const order =
    spec.kraft === undefined ? checkZooKeeperMode(subject, hasOtherStages) : checkKraftMode(subject, hasOtherStages);
  if (order.length > 0 || release.engine !== "apache") return order;
  const entersFour = !hasZooKeeper(release.version) && runsOlder(subject.progress, "4.0");
  const stored = entersFour ? survey.kraft?.stored : undefined;
  const lacksConfigs = stored === undefined || stored.lacksConfigs === true;
  return [
    ...engineFindings(removedSettings(spec, release.version, stored)),
    ...(entersFour && lacksConfigs ? [CONFIGS_UNREAD] : []),
    ...(entersFour ? FOUR_WARNINGS : []),
    ...(spec.kraft === undefined ? [] : checkControllers(subject)),
  ];
}

const CONFIGS_UNREAD = warning(
  "configs-unread",
  "Some configs of topics and brokers could not be read, so they were not checked for settings that Kafka 4 ignores.",
  "Check that the brokers respond and let deploy describe configs. Then run odradek deploy --plan again.",
);

const FOUR_WARNINGS = [
  warning(
    "old-clients",
    "Kafka 4 refuses clients that use the protocol of a release before Kafka 2.1.",
    "Upgrade such clients first.",
  ),
  warning(
    "log4j2",
    "Kafka 4 reads config/log4j2.yaml, which comes with it, in place of config/log4j.properties.",
    "If you have changed that file on the servers, make the same changes to the new one.",
  ),
];

/** What the plan will do that can never be undone. Preflight must have found no problem. */
export function pointOfNoReturn(spec: ClusterSpec, survey: SiteFacts): string | undefined {
  const progress = progressOf(spec, survey);
  if (progress.brokers.length === 0 || fullStopCause(spec, survey) === "protocol") return undefined;
  if (spec.kraft === undefined)
    return isOlderLine(progress.protocol, protocolIn(spec))
      ? `This raises ${PROTOCOL} to ${protocolIn(spec)}. Apache Kafka can never again lower it, ` +
          `or go back to a release before ${protocolIn(spec)}. The way back to Odradek then takes a full stop.`
      : undefined;
  if (progress.migration !== undefined)
    return (
      "This moves the cluster's metadata to KRaft and removes ZooKeeper. " +
      "Once the brokers have begun to restart, deploy only goes forward. " +
      "The cluster can never again use ZooKeeper, whose data stays on the servers but is out of date."
    );
  const version = raisedVersion(spec, progress);
  return (
    version &&
    `This raises metadata.version to ${version}. The cluster can never again run an Apache Kafka before ${version}.`
  );
}

/** A cluster whose programs `destroy` has removed gets the new ones all at once. */
function runsOlder({ brokers }: Progress, version: string): boolean {
  return brokers.some(
    ({ facts: { release } }) => release && (release.engine !== "apache" || isOlderLine(release.version, version)),
  );
}

/** The one edit that takes the cluster a stage further from where it is. */
function nextEdit({ spec: { file }, progress }: Subject): string {
  const bridge = `"tarball: ${BRIDGE_TARBALL}"`;
  const edit = (): string => {
    if (progress.brokers.length > 0 && progress.migration === undefined)
      return `"tarball: ${NEWEST_TARBALL}", without metadataVersion`;
    if (progress.usesQuorum) return `"kraft: true" and the present tarball, without metadataVersion`;
    if (runsOlder(progress, BRIDGE)) return `"engine: apache" and ${bridge}, without kraft or a new ${PROTOCOL}`;
    if (progress.brokers.some(({ protocol }) => protocol !== BRIDGE))
      return `${bridge} and '${PROTOCOL}: "${BRIDGE}"' under settings, without kraft`;
    return `"kraft: true" and the present tarball, without metadataVersion`;
  };
  return `First deploy ${file} with ${edit()}. docs/operate/kafka-4.md has the stages.`;
}

const skipped = (subject: Subject, message: string): Finding[] => [
  problem("stage-skipped", message, nextEdit(subject)),
];
const noWayBack = (message: string, fix: string): Finding[] => [problem("no-way-back", message, fix)];

function checkZooKeeperMode(subject: Subject, hasOtherStages: boolean): Finding[] {
  const { spec, survey, release, progress } = subject;
  const wanted = protocolIn(spec);
  const version = release.engine === "apache" ? release.version : SHARED_PROTOCOL;
  if (progress.usesQuorum)
    return noWayBack(
      `The cluster ${progress.migration === undefined ? "uses" : "is moving to"} KRaft, and can't go back to ZooKeeper or to Odradek.`,
      `Keep "engine: apache", its tarball and "kraft: true" in ${spec.file}.` +
        (progress.migration === undefined ? "" : " Or first revert the migration, as Apache's manual describes."),
    );
  if (!hasZooKeeper(version))
    return progress.brokers.length === 0
      ? [problem("stage-skipped", `Apache Kafka ${version} has no ZooKeeper.`, `Add "kraft: true" to ${spec.file}.`)]
      : skipped(subject, `Apache Kafka ${version} has no ZooKeeper, which this cluster uses.`);
  if (
    release.engine === "apache" &&
    isOlderLine(SHARED_PROTOCOL, progress.protocol) &&
    (isOlderLine(wanted, progress.protocol) || isOlderLine(version, progress.protocol))
  )
    return noWayBack(
      `The brokers use ${PROTOCOL} ${progress.protocol}, which can't be lowered under Apache Kafka.`,
      `Keep "engine: apache", a tarball of ${progress.protocol} or later, and '${PROTOCOL}: ` +
        `"${progress.protocol}"' under settings in ${spec.file}.`,
    );
  if (isOlderLine(version, wanted))
    return [
      problem(
        "stage-skipped",
        `Apache Kafka ${version} does not know ${PROTOCOL} ${wanted}.`,
        `First deploy "tarball: ${BRIDGE_TARBALL}" without that line.`,
      ),
    ];
  const cause = fullStopCause(spec, survey);
  if (cause !== "protocol" && isOlderLine(SHARED_PROTOCOL, wanted) && runsOlder(progress, wanted))
    return skipped(subject, `Not every broker runs Apache Kafka ${wanted} yet, so ${PROTOCOL} can't be raised to it.`);
  const abandoned = survey.servers
    .filter(({ facts }) => facts?.units[CONTROLLER].isLoaded)
    .flatMap(({ place }) =>
      on(place, [abandonedController(spec, `it has a KRaft controller, but ${spec.file} lacks "kraft: true".`)]),
    );
  if (cause === undefined) return abandoned;
  return [...abandoned, ...checkFullStop(cause, spec, survey, release, hasOtherStages || isBeingSecured(spec))];
}

function abandonedController({ paths }: ClusterSpec, message: string): Finding {
  return problem(
    "abandoned-migration",
    message,
    "Go on with the file that began the migration. Or give that up, since no broker has used the controller yet:",
    `systemctl disable --now ${CONTROLLER}`,
    `rm -rf ${unitPath(CONTROLLER)} ${paths.controllerData}; systemctl daemon-reload`,
  );
}

function isBeingSecured({ securing }: ClusterSpec): boolean {
  return securing !== undefined && securing.stage !== "closed";
}

function checkKraftMode(subject: Subject, hasOtherStages: boolean): Finding[] {
  const { spec, release, progress } = subject;
  const wanted = spec.kraft?.metadataVersion;
  const { version } = release;
  if (progress.migration !== undefined) return checkMigration(subject, hasOtherStages);
  if (isBeingSecured(spec))
    return [
      problem(
        "security-change",
        "A running KRaft cluster can't be secured in stages, because its controllers have only one listener.",
        'Run "systemctl stop kafka kafka-controller" on every server, and deploy again. Every client then needs TLS, a user and ACLs.',
      ),
    ];
  if (isOlderLine(version, BRIDGE))
    return [
      problem(
        "kraft-version",
        `"kraft: true" needs Apache Kafka ${BRIDGE} or later, and the tarball is ${version}.`,
        `Name a later one in ${spec.file}.`,
      ),
    ];
  const level = progress.metadataLevel ?? 0;
  const present = versionOfLevel(level) ?? lineOf(progress.brokers[0]?.facts.release?.version ?? version);
  if (isOlderLine(version, present) || (wanted !== undefined && levelOf(wanted) < level))
    return noWayBack(
      `The cluster has metadata.version ${present}, which can't be lowered, and which earlier releases can't read.`,
      `Keep a tarball of ${present} or later in ${spec.file}, and no metadataVersion below that.`,
    );
  if (wanted === undefined) return [];
  if (isOlderLine(version, wanted) || runsOlder(progress, wanted))
    return [
      problem(
        "stage-skipped",
        `metadataVersion ${wanted} needs Apache Kafka ${wanted} on every server.`,
        `First deploy ${spec.file} with a tarball of ${wanted}, and without a new metadataVersion.`,
      ),
    ];
  return [];
}

function checkMigration(subject: Subject, hasOtherStages: boolean): Finding[] {
  const { spec, survey, release, progress } = subject;
  const { brokers } = progress;
  if (runsOlder(progress, BRIDGE) || compareLines(release.version, BRIDGE) !== 0)
    return skipped(
      subject,
      `Only Apache Kafka ${BRIDGE} migrates to KRaft, so it must run on every server until that is done.`,
    );
  if (brokers.some(({ mode, protocol }) => mode !== "kraft" && protocol !== BRIDGE))
    return skipped(subject, `The migration to KRaft needs ${PROTOCOL} ${BRIDGE} on every broker.`);
  if (raisedVersion(spec, progress) !== undefined)
    return skipped(subject, "metadata.version can't change during the migration.");

  const members = withMembers(spec);
  const chrootOf = (connect: string | undefined): string => /\/.+/.exec(connect ?? "")?.[0] ?? "";
  const others = Object.entries({
    hosts: survey.departed.length > 0 || (!progress.usesQuorum && brokers.length < brokerHosts(spec).length),
    "hosts that run ZooKeeper": differingIds(ensembleOf(members, survey).members, controllersOf(spec)).length > 0,
    tarball: brokers.some(({ facts }) => facts.release !== undefined && !isSameRelease(facts.release, release)),
    "security or secrets":
      hasOtherStages || isBeingSecured(spec) || brokers.some(({ facts }) => facts.setup.isSecured !== spec.security),
    chroot: brokers.some(
      ({ mode, facts }) =>
        mode !== "kraft" && chrootOf(settingOf(spec, facts, "kafka", "zookeeper.connect")) !== spec.paths.chroot,
    ),
  }).flatMap(([what, differs]) => (differs ? what : []));
  if (others.length > 0)
    return [
      problem(
        "migration-and-change",
        `The migration to KRaft is a deploy of its own, and this one would also change the ${others.join(", the ")}.`,
        progress.usesQuorum
          ? `Undo that in ${spec.file} until the migration is done.`
          : 'Deploy that first, without "kraft: true". Close an open plaintext port, and finish a rotation of secrets.',
      ),
    ];
  if (progress.usesQuorum || survey.kraft?.isCopied !== true) return [];
  return [
    problem(
      "stale-migration",
      "ZooKeeper's /migration znode says that an earlier migration has copied the metadata. " +
        "New controllers would take their empty log for that copy.",
      'If that migration was reverted, run "deleteall /migration" in zookeeper-shell.sh.',
    ),
  ];
}

function checkControllers({ spec, survey, progress }: Subject): Finding[] {
  const wanted = controllersOf(spec);
  if (!progress.usesQuorum)
    return survey.servers.flatMap(({ place, facts }) => {
      const { clusterId = "", directoryId } = controllerOwner(spec, facts) ?? {};
      return directoryId === undefined || directoryId === firstDirectoryId(spec, clusterId, place)
        ? []
        : on(place, [abandonedController(spec, `${spec.paths.controllerData} was formatted for other controllers.`)]);
    });
  const voters = new Voters(spec, survey);
  const listed = progress.brokers.map(
    ({ facts }) => settingOf(spec, facts, "kafka", BOOTSTRAP)?.split(",").length ?? Infinity,
  );
  const count =
    quorumIn(survey.cluster)?.voters.length ??
    minOf(listed, Math.max(wanted.length, voters.current.length + voters.lost.length));
  if (2 * voters.current.length <= count)
    return [
      problem(
        "quorum-lost",
        `Only ${voters.current.length} of ${counted(count, "controller")} can be started with their data in ${spec.paths.controllerData}.`,
        "Bring another one back, and keep its host in the file until the cluster runs. " +
          "A KRaft cluster that was set up by hand can't be adopted.",
      ),
    ];
  if (!wanted.some((one) => voters.has(one)))
    return [
      problem(
        "controllers-replaced",
        "None of the present controllers would stay, so the new ones could not find the quorum.",
        'Keep one for now: add the new hosts with ids of their own and "controller: true", deploy, and then remove the old ones.',
      ),
    ];
  const gone = [...voters.lost, ...voters.current.map(({ id }) => id)].filter(
    (id) => !wanted.some((one) => one.id === id),
  );
  if (gone.length === 0 || (progress.metadataLevel ?? Infinity) >= levelOf("4.4")) return [];
  return [
    warning(
      "controller-registration",
      `Controller ${someOf(gone.map(controllerId))} stays registered with its present release, ` +
        "which can keep metadata.version from being raised beyond it.",
      'Reach metadataVersion "4.4" first, or give the new controller\'s host the same id.',
    ),
  ];
}
