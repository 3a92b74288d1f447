import { formatAddress } from "../../lib/network/address.ts";
import { brokerAddresses } from "../cluster-file/brokers.ts";
import type { BackupSpec, ClusterSpec, HostSpec } from "../cluster-file/spec.ts";
import { BACKUP_UNIT, BACKUP_UNIT_MARK, backupHome, rcloneConfigPath, settingsPath } from "../layout.ts";
import { clientPort } from "../node-files/securing.ts";
import { brokerSettings, listenersOf } from "../node-files/settings.ts";
import { unitText, variablesOf, type UnitTemplates } from "../node-files/units.ts";

/** Each cluster has a folder of its own, so one that replaces a lost cluster never writes to that one's backup. */
export const FOLDER_PREFIX = "cluster-";

const BROKER_ONLY_LINES = /^(?:#|Environment=ODRADEK_DETAILED|Restart|TimeoutStopSec=|ReadWritePaths=).*\n/gm;

/**
 * The broker's unit with another program. Each run reads the broker's login from the broker's files, so it follows every
 * rotation. It runs the broker's programs, or else its own release with this fingerprint.
 */
export function serviceText(
  spec: ClusterSpec,
  backup: BackupSpec,
  node: HostSpec,
  templates: UnitTemplates,
  fingerprint: string | undefined,
): string {
  const programs = fingerprint === undefined ? spec.paths.install : `${backupHome(spec)}/${fingerprint}`;
  const command = [`${programs}/bin/odradek`, ...backupArguments(spec, backup, node)].map(unitWord).join(" ");
  const variables = variablesOf(spec, node, "kafka");
  // Node's options are for the broker's own process: they may open a port or load an agent.
  variables.delete("NODE_OPTIONS");
  return unitText({ ...spec, engine: "odradek" }, node, "kafka", templates, variables)
    .replace(BROKER_ONLY_LINES, "")
    .replace("[Unit]", `${BACKUP_UNIT_MARK}\n[Unit]`)
    .replace(/\n\[Install\]\n.*/s, "")
    .replace(/^Description=.*/m, "Description=Odradek backup")
    .replace(/^Documentation=.*/m, `Documentation=file:${programs}/docs/operate/disaster.md`)
    .replace(/^After=.*/m, "After=network-online.target kafka.service")
    .replace(/^RequiresMountsFor=.*/m, `RequiresMountsFor=${spec.paths.install} ${backup.directory}`)
    .replace(/^Type=.*/m, "Type=oneshot")
    .replace(/^SyslogIdentifier=.*/m, `SyslogIdentifier=${BACKUP_UNIT}`)
    .replace(/^ProtectSystem=.*/m, `$&\nReadWritePaths=-${backup.directory}`)
    .replace(/^ExecStart=.*/m, () => `ExecStart=${command}`);
}

export function timerText({ schedule }: BackupSpec): string {
  return `[Unit]
Description=Schedule of Odradek's backup

[Timer]
OnCalendar=${schedule}
AccuracySec=1s
Persistent=yes

[Install]
WantedBy=timers.target
`;
}

function backupArguments(spec: ClusterSpec, backup: BackupSpec, node: HostSpec): string[] {
  const { directory, keep, remote, maxAge } = backup;
  const options = {
    "--server-config": settingsPath(spec, "kafka"),
    "--bootstrap": allBrokers(spec, node),
    "--keep": keep,
    "--remote": remote?.path,
    "--rclone-config": remote && rcloneConfigPath(spec),
    // The age is kept in ZooKeeper.
    "--max-age": spec.kraft === undefined ? maxAge : undefined,
  };
  const given = Object.entries(options).flatMap(([name, value]) => (value === undefined ? [] : [name, value]));
  if (backup.wholeTransactions) given.push("--whole-transactions");
  return ["backup", `${directory}/${FOLDER_PREFIX}{cluster}`, ...given];
}

/** They let a run work while its host's broker is down. Undefined if the broker's login may not fit these addresses. */
function allBrokers(spec: ClusterSpec, node: HostSpec): string | undefined {
  const hasOneListener = listenersOf(brokerSettings(spec, node, [])).length === 1;
  if (!spec.security && !hasOneListener) return undefined;
  return brokerAddresses(spec, clientPort(spec)).map(formatAddress).join(",");
}

/** One word of ExecStart, where systemd would otherwise expand % and $. The cluster file allows no control characters. */
function unitWord(word: string): string {
  if (/^[\w./:,+@-]+$/.test(word)) return word;
  return `"${word.replace(/["\\]/g, "\\$&").replace(/[%$]/g, "$&$&")}"`;
}
