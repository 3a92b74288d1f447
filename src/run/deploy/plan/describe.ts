import { must } from "../../../lib/assert.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import type { Service } from "../cluster-file/spec.ts";
import type { CompanionStep } from "../companions/companion.ts";
import { placesOf } from "../companions/plan.ts";
import { controllerId } from "../kraft/settings.ts";
import type { Change, FileUpdate } from "../node-files/changes.ts";
import { placeText, type Place } from "../remote/fleet.ts";
import type { Release, Visit } from "../survey/facts.ts";
import { groupDetails, type Detail } from "./shared-details.ts";
import type { QuorumAction, ReplicaChange, Step, Update } from "./steps.ts";

/** A plan for people and for programs. Neither has a file's content, which may hold secrets. */

export function releaseText({ engine, version, build, runtime }: Release): string {
  return `${engine === "apache" ? "Apache Kafka" : "Odradek"} ${build ?? version}${runtime === undefined ? "" : ` (Node.js ${runtime})`}`;
}

const releaseJson = (release: Release | undefined) =>
  release === undefined
    ? null
    : {
        engine: release.engine,
        version: release.version,
        build: release.build ?? null,
        runtime: release.runtime ?? null,
      };

/** The release on each server that has one. */
export function installedLines(servers: readonly Visit[]): string[] {
  return servers.flatMap(({ place, facts }) =>
    facts?.release === undefined ? [] : `${placeText(place)} has ${releaseText(facts.release)}`,
  );
}

export function installedJson(servers: readonly Visit[]): object[] {
  return servers.map(({ place: { id, address }, facts }) => ({ id, address, release: releaseJson(facts?.release) }));
}

const listed = (services: readonly Service[]): string => services.join(" and ");

function quorumTitle(action: QuorumAction): string {
  switch (action.name) {
    case "await-copy":
      return "Wait until the controllers have copied the metadata";
    case "add-voter":
      return `Give controller ${controllerId(action.node.id)} on ${placeText(action.node)} a vote, once it has caught up`;
    case "remove-voter":
      return `Take away the vote of controller ${controllerId(action.id)}`;
    case "unregister":
      return `Unregister broker ${action.id}`;
    case "unregister-controller":
      return `Unregister controller ${controllerId(action.id)}, if the release can`;
    case "raise-version":
      return `Raise metadata.version to ${action.version}`;
  }
}

function replicaText({ topic, factor, minIsr }: ReplicaChange): string {
  const parts = [factor && counted(factor, "replica"), minIsr && `min.insync.replicas=${minIsr}`];
  return `${topic} to ${parts.filter(Boolean).join(" and ")}`;
}

function startTitle(updates: readonly Update[]): string {
  const restarts = updates.filter(({ restart }) => restart.length > 0).length;
  if (restarts === 0 && updates.some(({ start }) => start.length > 0)) return "Start";
  if (restarts === 0)
    return updates.some(({ enable }) => enable.length > 0) ? "Enable units" : "Replace certificates, without a restart";
  if (updates.length === 1) return "Restart";
  return restarts === updates.length ? "Restart these nodes at once" : "Start or restart these nodes at once";
}

function companionTitle(step: CompanionStep): string {
  const { install, remove, ownRelease, partOfBroker } = step.companion;
  const where = placesOf(step).map(placeText).join(", ");
  switch (step.action) {
    case "upload":
      return `Upload ${must(ownRelease, "an own release").owner}'s programs to ${where}`;
    case "rewrite-unit":
      return must(partOfBroker, "a part of the broker").rewriteUnit.title(where);
    case "install":
      return install.title(
        where,
        step.instances.every(({ starts }) => starts),
      );
    case "remove":
      return partOfBroker === undefined
        ? `Remove ${remove.removed} from ${where}, and keep ${remove.kept}`
        : `Stop and remove ${remove.removed} on ${where}, and keep ${remove.kept}`;
  }
}

export function stepTitle(step: Step): string | undefined {
  switch (step.kind) {
    case "stage":
      return `Upload the tarball to ${step.places.map(placeText).join(", ")}`;
    case "stop":
      return `Stop ${step.service} on ${step.places.map(placeText).join(", ")}`;
    case "store-topic-ids":
      return "Store the ids of the topics that were created under Odradek";
    case "expire-brokers":
      return "Wait until no broker is registered at a former address";
    case "write-owner":
      return `Write ${step.path} again on ${placeText(step.place)}`;
    case "start":
      return startTitle(step.updates);
    case "roll":
      return "Restart one node at a time, each when the cluster is healthy";
    case "drain":
      return (
        `Move all replicas off broker ${someOf(step.brokers)}` +
        (step.areTopicsUnknown ? ", and lower the replicas and minimum ISR of topics that have too many" : "")
      );
    case "replicate":
      return `Change ${step.topics.map(replicaText).join(", ")}`;
    case "abandon":
      return (
        `Give up what broker ${someOf(step.brokers)} had of ` +
        (step.partitions === undefined ? "any partition" : counted(step.partitions.length, "partition"))
      );
    case "retire":
      return `Stop and remove ${listed(step.services)} on ${placeText(step.place)}, and keep the data`;
    case "check":
      return step.gate.vacant === undefined
        ? "Check the cluster's health"
        : `Wait until broker ${step.gate.vacant} is no longer registered`;
    case "quorum":
      return quorumTitle(step.action);
    case "save-group-configs":
      return "Save the group configs, which the migration does not copy";
    case "carry-groups-over":
      return "Carry the share groups and group configs over, and raise share.version if they need it";
    case "companion":
      return companionTitle(step);
    case "protect":
      return "Set the ACLs of the existing znodes";
    case "begin":
    case "record":
      return undefined;
  }
}

/** What happens to the services, such as "restart zookeeper and kafka". */
export function actionText({ start, restart, enable, files }: Update): string {
  const reloaded = new Set(files.map(({ file }) => file.service).filter((service) => !start.includes(service)));
  const started = start.filter((service) => !restart.includes(service));
  return Object.entries({ enable, restart, start: started, "reload the certificates of": [...reloaded] })
    .filter(([, services]) => services.length > 0)
    .map(([verb, services]) => `${verb} ${listed(services)}`)
    .join(", ");
}

function changeText({ key, from, to }: Change): string {
  if (from === undefined) return `+ ${key}=${to}`;
  return to === undefined ? `- ${key}=${from}` : `~ ${key}: ${from} -> ${to}`;
}

function fileDetail({ file, changes }: FileUpdate): Detail {
  if (changes === undefined) return { line: `create ${file.path}`, parts: [] };
  if (changes.length === 0) return { line: `rewrite ${file.path} with the same settings`, parts: [] };
  return { line: `change ${file.path}`, parts: changes.map(changeText) };
}

function fileJson({ file, changes }: FileUpdate): object {
  return { path: file.path, changes: changes?.map(({ key, from = null, to = null }) => ({ key, from, to })) ?? null };
}

function indented(heading: string, lines: readonly string[]): string[] {
  return [heading, ...lines.map((line) => `  ${line}`)];
}

function linesOf(details: readonly Detail[]): string[] {
  return details.flatMap(({ line, parts }) => indented(line, parts));
}

function showsFiles(step: CompanionStep): step is CompanionStep & { readonly action: "install" } {
  return step.action === "install" && step.companion.install.showsFiles;
}

function detailLines(step: Step): string[] {
  if (step.kind === "companion")
    return showsFiles(step) ? linesOf(step.instances.flatMap(({ files }) => files.map(fileDetail))) : [];
  return "updates" in step ? updateLines(step.updates) : [];
}

/** What several nodes share comes first. Every node then has its own entry, which shows the order. */
function updateLines(updates: readonly Update[]): string[] {
  const groups = groupDetails(updates, updateDetails);
  const shared = groups
    .filter(({ nodes }) => nodes.length > 1)
    .flatMap(({ nodes, details }) => {
      const ids = nodes.map(({ place }) => place.id).toSorted((a, b) => a - b);
      const heading = nodes.length === updates.length ? "each of these nodes" : `nodes ${ids.join(", ")}`;
      return indented(heading, linesOf(details));
    });
  const own = updates.flatMap((update) => {
    const details = groups.find(({ nodes }) => nodes.length === 1 && nodes[0] === update)?.details ?? [];
    return indented(placeText(update.place), [...linesOf(details), actionText(update)]);
  });
  return [...shared, ...own];
}

function updateDetails({ release, files, resumes }: Update): Detail[] {
  const from = release?.from && releaseText(release.from);
  const to = release && releaseText(release.to);
  const lines = [
    ...(resumes ? ["finish the update of an interrupted run"] : []),
    ...(to === undefined
      ? []
      : [from === undefined ? `install ${to}` : `replace ${from} with ${from === to ? "another copy" : to}`]),
  ];
  return [...lines.map((line) => ({ line, parts: [] })), ...files.map(fileDetail)];
}

export function stageHeading(step: Step): string[] {
  return step.kind === "begin" && step.stage.title !== undefined ? [`Stage: ${step.stage.title}`] : [];
}

export function planLines(steps: readonly Step[]): string[] {
  const titled = steps.filter((step) => stepTitle(step) !== undefined);
  return steps.flatMap((step) => [
    ...stageHeading(step),
    ...(titled.includes(step) ? [`${titled.indexOf(step) + 1}. ${stepTitle(step)}`] : []),
    ...detailLines(step).map((line) => `     ${line}`),
  ]);
}

const placeJson = ({ id, address }: Place) => ({ id, address });

function companionJson(step: CompanionStep): object {
  const { name } = step.companion;
  const kinds = { upload: `stage-${name}`, "rewrite-unit": `${name}-unit`, install: name, remove: `remove-${name}` };
  const nodes = showsFiles(step)
    ? step.instances.map(({ place, files }) => ({ ...placeJson(place), files: files.map(fileJson) }))
    : placesOf(step).map(placeJson);
  return { kind: kinds[step.action], nodes };
}

export function planJson(steps: readonly Step[]): object[] {
  const updateJson = ({ place, release, files, enable, start, restart, gate, resumes }: Update) => ({
    id: place.id,
    address: place.address,
    release: release === undefined ? null : { from: releaseJson(release.from), to: releaseJson(release.to) },
    files: files.map(fileJson),
    enable,
    start,
    restart,
    interrupts: gate !== undefined,
    resumes,
  });
  return steps.flatMap((step): object[] => {
    const { kind } = step;
    if (kind === "record") return [];
    if (kind === "begin") return step.stage.title === undefined ? [] : [{ kind, title: step.stage.title }];
    if (kind === "check" || kind === "protect" || kind === "store-topic-ids") return [{ kind }];
    if (kind === "save-group-configs" || kind === "carry-groups-over") return [{ kind }];
    if (kind === "expire-brokers") return [{ kind }];
    if (kind === "write-owner") return [{ kind, path: step.path, nodes: [placeJson(step.place)] }];
    if (kind === "stop") return [{ kind, service: step.service, nodes: step.places.map(placeJson) }];
    if (kind === "quorum") return [{ kind, action: step.action.name, title: stepTitle(step) }];
    if (kind === "replicate" || kind === "abandon") return [step];
    if (kind === "drain") return [{ kind, brokers: step.brokers }];
    if (kind === "companion") return [companionJson(step)];
    if (kind === "stage") return [{ kind, nodes: step.places.map(placeJson) }];
    if (kind !== "retire") return [{ kind, nodes: step.updates.map(updateJson) }];
    return [{ kind, nodes: [{ id: step.place.id, address: step.place.address, services: step.services }] }];
  });
}
