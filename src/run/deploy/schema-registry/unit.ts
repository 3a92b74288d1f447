import { defaultReplicas } from "../cluster-file/brokers.ts";
import type { ClusterSpec, HostSpec } from "../cluster-file/spec.ts";
import { REGISTRY_UNIT, registryHome, settingsPath } from "../layout.ts";
import { brokerSettings, listenersOf } from "../node-files/settings.ts";
import { unitText, type UnitTemplates } from "../node-files/units.ts";

/**
 * The broker's unit with another program. The registry has the broker's credentials and certificate, so it starts and
 * stops with the broker, and every roll that changes those renews it too. It runs the broker's programs, or else its own
 * release with this fingerprint.
 */
export function registryUnitText(
  spec: ClusterSpec,
  node: HostSpec,
  port: number,
  templates: UnitTemplates,
  fingerprint?: string,
): string {
  const programs = fingerprint === undefined ? spec.paths.install : `${registryHome(spec)}/${fingerprint}`;
  const [listener] = listenersOf(brokerSettings(spec, node, []), "listeners");
  const command = [
    `${programs}/bin/odradek registry --server-config ${settingsPath(spec, "kafka")}`,
    `--host ${listener?.host || (node.address.includes(":") ? "::" : "0.0.0.0")} --port ${port}`,
    `--replication-factor ${defaultReplicas(spec)}`,
  ];
  return unitText({ ...spec, engine: "odradek" }, node, "kafka", templates)
    .replace(/^(?:#|Environment=ODRADEK_(?:DETAILED|ALLOW)|RestartPreventExitStatus=|TimeoutStopSec=).*\n/gm, "")
    .replace(/^Description=.*/m, "Description=Odradek schema registry")
    .replace(/^Documentation=.*/m, `Documentation=file:${programs}/docs/develop/registry.md`)
    .replace(/^After=.*/m, "After=network-online.target kafka.service\nPartOf=kafka.service")
    .replace(/^ExecStart=.*/m, `ExecStart=${command.join(" ")}\nKillMode=mixed`)
    .replace(/^SyslogIdentifier=.*/m, `SyslogIdentifier=${REGISTRY_UNIT}`)
    .replace(/^WantedBy=.*/m, "WantedBy=kafka.service");
}
