import { problem, type Finding } from "../../../../admin/finding.ts";
import { formatAddress } from "../../../../lib/network/address.ts";
import type { SshSpec } from "../../cluster-file/spec.ts";
import { listenersOf } from "../../node-files/settings.ts";
import { bash, type Script } from "../../remote/script.ts";
import type { Discovery } from "../discover.ts";
import { addressOf, checkedListener, chrootOf, clientPortOf, settingIn, type FoundServer } from "../found.ts";
import { needsRestart, preparation } from "./commands.ts";
import type { Obstacle } from "./obstacle.ts";

/**
 * The obstacles, followed by the steps that lead past them. No restart is advised that may turn out to be in vain:
 * the commands wait until all servers are read and nothing is left to do by hand.
 */
export function adviceOn({ servers, failures }: Discovery, obstacles: readonly Obstacle[], ssh: SshSpec): Finding[] {
  const deadEnds = obstacles.filter(({ remedy }) => remedy === "none");
  if (deadEnds.length > 0)
    return [...deadEnds.map(({ message, fix }) => problem("not-adoptable", message, fix)), ...copySteps(servers, ssh)];
  const findings = obstacles.map(({ message, fix }) => problem("adoption-obstacle", message, fix));
  const manual = obstacles.filter(({ remedy }) => remedy === "by-hand");
  if (manual.length === obstacles.length) return findings;
  if (manual.length === 0 && failures.length === 0)
    return [
      ...findings,
      ...(servers.some(needsRestart) ? [healthStep(servers, servers)] : []),
      ...servers.flatMap((server) => preparationSteps(server, servers)),
    ];
  const later = "Correct the other problems first. The next run then prints the commands for this one.";
  return obstacles.map(({ remedy, message, fix }) =>
    problem("adoption-obstacle", message, remedy === "commands" ? later : fix),
  );
}

function step(message: string, commands: readonly (string | Script)[]): Finding {
  return { ...problem("adoption-step", message, ""), commands: commands.map(String) };
}

const LOGIN = "If the brokers need a login, add --command-config FILE.";

function preparationSteps(server: FoundServer, all: readonly FoundServer[]): Finding[] {
  const commands = preparation(server);
  if (commands.length === 0) return [];
  const where = `On ${server.sshHost}, run this as root.`;
  if (!needsRestart(server)) return [step(`${where} It restarts nothing.`, commands)];
  return [
    step(
      `${where} It restarts the services, and a partition with no other replica in sync is offline meanwhile. ` +
        'If it fails halfway, "systemctl start zookeeper kafka" starts them again.',
      commands,
    ),
    healthStep(server.broker ? [server] : all, all),
  ];
}

function healthStep(brokers: readonly FoundServer[], all: readonly FoundServer[]): Finding {
  return step(`Go on only when this exits with 0. ${LOGIN}`, [bash`odradek status ${connectionOptions(brokers, all)}`]);
}

function copySteps(servers: readonly FoundServer[], { user, key, port, options }: SshSpec): Finding[] {
  const login = [
    ...(user === undefined ? [] : ["--ssh-user", user]),
    ...(key === undefined ? [] : ["--ssh-key", key]),
    ...[...(port === undefined ? [] : [`Port=${port}`]), ...options].flatMap((option) => ["--ssh-option", option]),
  ];
  const brokers = servers.filter(
    (one) => one.broker !== undefined && settingIn(one.broker, "process.roles") !== "controller",
  );
  const backup = bash`odradek backup kafka-copy ${connectionOptions(brokers, servers)}`;
  return [
    step(
      'You can copy the records and the groups\' positions to new servers. "Copying to a new cluster" in docs/operate/migration.md ' +
        "says what that leaves behind. Set NEW_HOSTS to their addresses, with commas. If your clients do not log in, add --open:",
      [bash`odradek init ${["-f", "new-cluster.yaml", ...login]} --hosts "$NEW_HOSTS"`],
    ),
    step("Write the broker settings that you want to keep in that file, and deploy:", [
      "odradek deploy -f new-cluster.yaml",
    ]),
    step(`Take a backup while the applications run, on a disk with room for all records. ${LOGIN}`, [backup]),
    step("Stop all producers and consumers. Run this, and then start them with the new servers' addresses:", [
      bash`${backup} &&`,
      "  odradek restore kafka-copy --keep-offsets --offset-gap 0 -f new-cluster.yaml",
    ]),
  ];
}

function connectionOptions(brokers: readonly FoundServer[], all: readonly FoundServer[]): string[] {
  const at = (server: FoundServer, port: number | undefined): string[] =>
    port === undefined ? [] : [formatAddress({ host: addressOf(server, all), port })];
  const portOf = (server: FoundServer): number | undefined =>
    (checkedListener(server) ?? listenersOf(server.broker?.properties ?? new Map())[0])?.port;
  const bootstrap =
    brokers
      .filter(({ broker }) => broker !== undefined)
      .flatMap((server) => at(server, portOf(server)))
      .join() || "BROKER:9092";
  const members = all.flatMap((server) => at(server, clientPortOf(server))).join();
  const chroot = brokers.map(chrootOf).find((path) => path !== "/") ?? "";
  const zookeeper = members === "" ? settingIn(brokers[0]?.broker, "zookeeper.connect") : members + chroot;
  return ["--bootstrap", bootstrap, ...(zookeeper === undefined ? [] : ["--zookeeper", zookeeper])];
}
