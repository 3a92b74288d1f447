import type { ClusterSpec, NodeSpec } from "../cluster-file/spec.ts";
import { REGISTRY_UNIT, settingsPath } from "../layout.ts";
import { brokerSettings, listenersOf } from "../node-files/settings.ts";
import { unitText, type UnitTemplates } from "../node-files/units.ts";

/**
 * The broker's unit with another program. The registry has the broker's programs, credentials and certificate, so it
 * starts and stops with the broker, and every roll that changes those renews it too.
 */
export function registryUnitText(spec: ClusterSpec, node: NodeSpec, port: number, templates: UnitTemplates): string {
  const { install } = spec.paths;
  const [listener] = listenersOf(brokerSettings(spec, node, []), "listeners");
  const command = [
    `${install}/bin/odradek registry --server-config ${settingsPath(spec, "kafka")}`,
    `--host ${listener?.host || (node.address.includes(":") ? "::" : "0.0.0.0")} --port ${port}`,
    `--replication-factor ${Math.min(3, spec.nodes.length)}`,
  ];
  return unitText(spec, "kafka", templates)
    .replace(/^(?:#|Environment=ODRADEK_DETAILED|RestartPreventExitStatus=|TimeoutStopSec=).*\n/gm, "")
    .replace(/^Description=.*/m, "Description=Odradek schema registry")
    .replace(/^Documentation=.*/m, `Documentation=file:${install}/docs/registry.md`)
    .replace(/^After=.*/m, "After=network-online.target kafka.service\nPartOf=kafka.service")
    .replace(/^ExecStart=.*/m, `ExecStart=${command.join(" ")}\nKillMode=mixed`)
    .replace(/^SyslogIdentifier=.*/m, `SyslogIdentifier=${REGISTRY_UNIT}`)
    .replace(/^WantedBy=.*/m, "WantedBy=kafka.service");
}
