import { must } from "../../../lib/assert.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { BACKUP_SERVICE_PATH, BACKUP_TIMER_PATH, rcloneConfigPath } from "../layout.ts";
import { fileChanges } from "../node-files/changes.ts";
import { wordAfter } from "../node-files/command-unit.ts";
import type { NodeFile } from "../node-files/files.ts";
import type { UnitTemplates } from "../node-files/units.ts";
import type { FileUpdate, Step } from "../plan/steps.ts";
import type { Place } from "../remote/fleet.ts";
import { isSameNode, type Survey } from "../survey/facts.ts";
import type { BackupHost } from "./survey.ts";
import { serviceText, timerText } from "./units.ts";

interface TimerTarget {
  readonly spec: ClusterSpec;
  readonly units: UnitTemplates;
  /** Of the release that the backup gets to itself under Apache's engine. */
  readonly fingerprint: string | undefined;
}

/** These steps end a plan, because they need ZooKeeper. None of them touches a broker or deletes a backup. */
export function planBackupTimer(target: TimerTarget, survey: Survey, host: BackupHost | undefined): Step[] {
  const installed = placesWithTimer(survey);
  if (target.spec.backup === undefined) return removal(installed, { endsBackups: true });
  // While the host is skipped, a timer on another server is better than none.
  if (host === undefined) return [];
  const former = installed.filter((place) => !isSameNode(place, host.node));
  return [...removal(former, { endsBackups: false }), ...installation(target, host)];
}

export function placesWithTimer({ servers, departed }: Survey): Place[] {
  return [...servers, ...departed]
    .filter(({ facts }) => facts?.backupTimer?.isForeign === false)
    .map(({ place }) => place);
}

function removal(places: readonly Place[], { endsBackups }: { readonly endsBackups: boolean }): Step[] {
  return places.length === 0 ? [] : [{ kind: "remove-backup", places, endsBackups }];
}

function installation(target: TimerTarget, host: BackupHost): Step[] {
  const { fingerprint } = target;
  const { releases = [], isUp = false } = host.facts.backupTimer ?? {};
  const files = timerFiles(target, host);
  const areFilesCurrent = files.every(({ changes }) => changes?.length === 0);
  const areProgramsCurrent = releases.join() === (fingerprint ?? "");
  const isCurrent = areFilesCurrent && areProgramsCurrent;
  const canRun = isUp && host.isWritable;
  if (isCurrent && canRun) return [];

  const { keep } = host.backup;
  const mayHaveBackups = host.directory.entries.length > 0;
  const formerKeep = mayHaveBackups ? wordAfter("--keep", host.facts.backupTimer?.service) : keep;
  const install: Step = { kind: "backup", place: host.node, files, formerKeep, keep };
  const lacksPrograms = fingerprint !== undefined && !releases.includes(fingerprint);
  return lacksPrograms ? [{ kind: "stage-backup", places: [host.node] }, install] : [install];
}

/** The service comes first, because a survey looks for the other files only if it finds that one. */
function timerFiles({ spec, units, fingerprint }: TimerTarget, host: BackupHost): FileUpdate[] {
  const { backup, facts, rcloneConfig } = host;
  const node = must(
    spec.nodes.find(({ id }) => id === backup.hostId),
    "backup host",
  );
  const found = facts.backupTimer;
  const files = [
    fileUpdate("unit", BACKUP_SERVICE_PATH, serviceText(spec, backup, node, units, fingerprint), found?.service),
    fileUpdate("unit", BACKUP_TIMER_PATH, timerText(backup), found?.timer),
  ];
  if (rcloneConfig.text !== undefined)
    files.push(fileUpdate("secret", rcloneConfigPath(spec), rcloneConfig.text, found?.rcloneConfig));
  return files;
}

export function fileUpdate(
  role: "unit" | "secret",
  path: string,
  content: string,
  existing: string | undefined,
): FileUpdate {
  const file: NodeFile = { role, service: "kafka", path, content, mode: role === "secret" ? 0o600 : 0o644 };
  return { file, changes: existing === undefined ? undefined : fileChanges(file, Buffer.from(existing)) };
}
