import { formatAddress } from "../../../lib/network/address.ts";
import { brokerAddresses, deployerPort } from "../cluster-file/brokers.ts";
import type { ClusterSpec, HostSpec } from "../cluster-file/spec.ts";
import { clientPort } from "./securing.ts";
import { brokerSettings, listenersOf } from "./settings.ts";
import { unitText, variablesOf, type UnitTemplates } from "./units.ts";

/** A service that runs an `odradek` command beside a broker, and writes to a directory of its own. */
interface CommandUnit {
  readonly name: string;
  readonly mark: string;
  readonly description: string;
  /** Below docs. */
  readonly page: string;
  readonly programs: string;
  readonly directory: string;
  readonly words: readonly string[];
}

const BROKER_ONLY_LINES = /^(?:#|Environment=ODRADEK_(?:DETAILED|ALLOW)|Restart|TimeoutStopSec=|ReadWritePaths=).*\n/gm;

/** The broker's unit with another program, and without restarts. */
export function commandUnitText(
  spec: ClusterSpec,
  node: HostSpec,
  templates: UnitTemplates,
  unit: CommandUnit,
): string {
  const { programs, directory } = unit;
  const command = [`${programs}/bin/odradek`, ...unit.words].map(unitWord).join(" ");
  const variables = variablesOf(spec, node, "kafka");
  // Node's options are for the broker's own process: they may open a port or load an agent.
  variables.delete("NODE_OPTIONS");
  return unitText({ ...spec, engine: "odradek" }, node, "kafka", templates, variables)
    .replace(BROKER_ONLY_LINES, "")
    .replace("[Unit]", `${unit.mark}\n[Unit]`)
    .replace(/^Description=.*/m, `Description=${unit.description}`)
    .replace(/^Documentation=.*/m, `Documentation=file:${programs}/docs/${unit.page}`)
    .replace(/^After=.*/m, "After=network-online.target kafka.service")
    .replace(/^RequiresMountsFor=.*/m, `RequiresMountsFor=${spec.paths.install} ${directory}`)
    .replace(/^SyslogIdentifier=.*/m, `SyslogIdentifier=${unit.name}`)
    .replace(/^ProtectSystem=.*/m, `$&\nReadWritePaths=-${directory}`)
    .replace(/^ExecStart=.*/m, () => `ExecStart=${command}`);
}

/** Leaves out the options that are undefined. One that is `true` takes no value. */
export function optionWords(options: Readonly<Record<string, string | number | boolean | undefined>>): string[] {
  return Object.entries(options).flatMap(([name, value = false]) => {
    if (typeof value !== "boolean") return [name, String(value)];
    return value ? [name] : [];
  });
}

/** The word that follows `word` in a unit's command. Only for values without blanks or escapes. */
export function wordAfter(word: string, unit = ""): string | undefined {
  return new RegExp(`^ExecStart=.*? ${word} "?([^\\s"]+)`, "m").exec(unit)?.[1];
}

/** The program that a unit runs. Only for paths without blanks or escapes. */
export function programOf(unit = ""): string | undefined {
  return /^ExecStart="?([^\s"]+)/m.exec(unit)?.[1];
}

/** They let a run work while its host's broker is down. Undefined if the broker's login may not fit these addresses. */
export function allBrokers(spec: ClusterSpec, node: HostSpec): string | undefined {
  const hasOneListener = listenersOf(brokerSettings(spec, node, [])).length === 1;
  if (!spec.security && !hasOneListener) return undefined;
  return brokerAddresses(spec, spec.internal === undefined ? clientPort(spec) : deployerPort(spec))
    .map(formatAddress)
    .join(",");
}

/** One word of ExecStart, where systemd would otherwise expand % and $. The cluster file allows no control characters. */
function unitWord(word: string): string {
  if (/^[\w./:,+@-]+$/.test(word)) return word;
  return `"${word.replace(/["\\]/g, "\\$&").replace(/[%$]/g, "$&$&")}"`;
}
