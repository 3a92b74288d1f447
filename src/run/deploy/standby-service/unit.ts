import type { ClusterSpec, HostSpec, StandbySpec } from "../cluster-file/spec.ts";
import { settingsPath, STANDBY_UNIT, STANDBY_UNIT_MARK } from "../layout.ts";
import { allBrokers, commandUnitText, optionWords } from "../node-files/command-unit.ts";
import type { UnitTemplates } from "../node-files/units.ts";
import { sourceWords, type SourceAddresses } from "./source.ts";

/** After a take-over the command exits with 0, so systemd does not start it again. */
export function followerUnitText(
  spec: ClusterSpec,
  standby: StandbySpec,
  node: HostSpec,
  templates: UnitTemplates,
  source: SourceAddresses,
): string {
  const { directory } = standby;
  const options = optionWords({
    "--server-config": settingsPath(spec, "kafka"),
    "--bootstrap": allBrokers(spec, node),
    "--interval": standby.interval,
    "--keep": standby.keep,
    "--max-lag": standby.maxLag,
    "--throttle": standby.throttle,
  });
  return commandUnitText(spec, node, templates, {
    name: STANDBY_UNIT,
    mark: STANDBY_UNIT_MARK,
    description: "Odradek standby follower",
    page: "operate/standby.md",
    programs: spec.paths.install,
    directory,
    words: ["standby", "follow", directory, "--service", ...options, ...sourceWords(spec, source)],
  }).replace(/^Type=.*/m, "$&\nRestart=on-failure\nRestartSec=5");
}
