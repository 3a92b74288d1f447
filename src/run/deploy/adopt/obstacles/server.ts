import { posix } from "node:path";
import { assertNever } from "../../../../lib/assert.ts";
import { isOlder } from "../../../packaging/bare-server.ts";
import { ID_MAX } from "../../cluster-file/schema.ts";
import { NODE_LIBRARIES } from "../../../packaging/downloads/pins.ts";
import { settingsFile } from "../../layout.ts";
import { NEWER_SERVERS } from "../../preflight/release.ts";
import { isReplaceable } from "../../survey/launch.ts";
import {
  brokerIdOf,
  checkedListener,
  clientPortOf,
  servicesFoundOn,
  settingIn,
  type ExposedPath,
  type FoundServer,
  type NamedService,
} from "../found.ts";
import { changesDisk, directoryAt, INSTALLATION, isWithin, relocationOf, riskOf, usedPaths } from "../moves.ts";
import { allowingFile, byCommands, byHand, deadEnd, IN_PLACE, type Obstacle } from "./obstacle.ts";

/** The obstacles that one server shows by itself. */
export function serverObstacles(server: FoundServer): Obstacle[] {
  const services = servicesFoundOn(server);
  if (services.length === 0)
    return [
      byHand(
        "it has no kafka.service, and no broker runs.",
        "Start its broker. Name only the servers of the existing cluster, and add new ones later.",
      ),
    ];
  return [
    ...checkSystem(server),
    ...checkPrograms(server),
    ...services.flatMap((service) => [
      ...checkStarter(service),
      ...checkDependents(server, service),
      ...checkCommand(server, service),
      ...checkPrivateTmp(server, service),
    ]),
    ...(hasKnownSettings(server) ? [...(server.broker ? checkBroker(server) : []), ...checkMember(server)] : []),
    ...checkPaths(server),
    ...server.exposed.map(exposure),
  ];
}

/** Whether it has a broker or a known installation, and its services' files hold all of their settings. */
export function hasKnownSettings(server: FoundServer): boolean {
  const isKnown = ({ launch }: NamedService): boolean =>
    launch.settings !== undefined && !launch.command.includes("--override");
  const isInstalled = server.broker !== undefined || (server.member !== undefined && server.release !== undefined);
  return isInstalled && servicesFoundOn(server).every(isKnown);
}

export function usesKraft({ broker }: FoundServer): boolean {
  return broker?.properties.has("process.roles") === true;
}

/** The file is still of use with Apache's engine. */
function checkSystem({ glibc }: FoundServer): Obstacle[] {
  if (glibc === undefined || !isOlder(glibc, NODE_LIBRARIES.glibc)) return [];
  return [allowingFile(deadEnd(`it has glibc ${glibc}, and Odradek needs ${NODE_LIBRARIES.glibc}.`, NEWER_SERVERS))];
}

function checkPrograms(server: FoundServer): Obstacle[] {
  const { broker, release } = server;
  if (broker === undefined && release !== undefined) return [];
  if (broker === undefined)
    return [
      deadEnd(
        "it runs ZooKeeper and no broker, and not from Apache's download of Kafka or from Odradek.",
        `If it has a broker, start that. Otherwise: ${IN_PLACE}`,
      ),
    ];
  if (usesKraft(server)) return [deadEnd("the broker uses KRaft, and only a cluster with ZooKeeper can be adopted.")];
  // Without the settings file, the command may be a wrapper that hides a good installation.
  if (release !== undefined || broker.launch.settings === undefined) return [];
  const [program] = broker.launch.command.split(" ");
  return [
    deadEnd(
      `the broker is started by ${program}, and not from Apache's download of Kafka or from Odradek. ` +
        "Deploy can't manage another layout, such as a vendor's packages.",
      IN_PLACE,
    ),
  ];
}

/** Text that means the same in a unit, a properties file and a replacement of sed. */
function isPlain(text: string): boolean {
  return /^[\w./+@-]*$/.test(text);
}

function checkStarter({ service, starter, launch }: NamedService): Obstacle[] {
  const unit = `${service}.service`;
  const writeUnit = `Write ${unit}, with the start script and the settings file in ExecStart. Run it instead of that process.`;
  switch (starter.kind) {
    case "container":
      return [deadEnd(`${service} runs in a container.`)];
    case "other":
      return [byHand(`${service} runs as process ${starter.pid}, which another program has started.`, writeUnit)];
    case "shell": {
      const message = `${service} runs without a systemd unit.`;
      const texts = [starter.directory, launch.user, launch.settings?.path ?? "", ...launch.command.split(" ")];
      const readsAnyVariable = launch.settings?.bytes.includes("EnvVarConfigProvider") === true;
      if (readsAnyVariable || !texts.every(isPlain)) return [byHand(message, writeUnit)];
      return [byCommands(message, `Run it as ${unit}. If rc.local or cron starts it, delete that line yourself.`)];
    }
    case "unit":
      if (starter.strayPid !== undefined)
        return [
          allowingFile(
            byHand(
              `${service} runs as process ${starter.strayPid}, while ${unit} is stopped.`,
              "Stop the process, and start the unit.",
            ),
          ),
        ];
      if (starter.name === unit) return [];
      return [byCommands(`${service} runs as ${starter.name}, and deploy manages only ${unit}.`, "Copy the unit.")];
    default:
      return assertNever(starter);
  }
}

function checkCommand({ install }: FoundServer, { service, starter, launch }: NamedService): Obstacle[] {
  const { settings, command } = launch;
  const reload = 'and run "systemctl daemon-reload".';
  if (settings === undefined)
    return [
      byHand(
        `the command of ${service} names no settings file that can be read.`,
        `Write the file's full path in the unit's ExecStart, ${reload}`,
      ),
    ];
  if (command.includes("--override"))
    return [
      byHand(
        `the command of ${service} has --override.`,
        `Move those settings to ${settings.path}, remove them from the unit, ${reload}`,
      ),
    ];
  if (install === undefined || starter.kind === "other") return [];
  if (command.includes(`${install}/${settingsFile(service)}`) || isReplaceable(launch, install)) return [];
  return [
    allowingFile(
      byHand(
        `the command of ${service} is set in a drop-in, or belongs to another installation.`,
        `Write "ExecStart=${install}/bin/${service}-server-start.sh ${settings.path}" in the unit itself, ${reload}`,
      ),
    ),
  ];
}

function checkPrivateTmp(server: FoundServer, { service, starter }: NamedService): Obstacle[] {
  if (starter.kind !== "unit" || !starter.hasPrivateTmp) return [];
  const keys = service === "kafka" ? ["log.dirs"] : ["dataDir", "dataLogDir"];
  return usedPaths(server)
    .filter(({ key, path }) => keys.includes(key) && /^(?:\/var)?\/tmp(?:\/|$)/.test(path))
    .map(({ path }) =>
      deadEnd(
        `${starter.name} has PrivateTmp, so systemd deletes ${path} when it stops.`,
        "Do not stop it until the cluster is copied.",
      ),
    );
}

function checkBroker(server: FoundServer): Obstacle[] {
  if (usesKraft(server) || server.release === undefined) return [];
  const obstacles: Obstacle[] = [];
  const id = brokerIdOf(server);
  if (id > ID_MAX)
    obstacles.push(deadEnd(`the broker has the id ${id}, and a cluster file has ids from 0 to ${ID_MAX}.`, IN_PLACE));
  else if (!(id >= 0)) obstacles.push(byHand("the broker's id was not found.", "Write its broker.id in its file."));
  if (checkedListener(server) === undefined)
    obstacles.push(
      byHand(
        "the broker has no PLAINTEXT listener and no SASL login of its own, so deploy can't check it.",
        "Add a PLAINTEXT listener that a firewall limits to the cluster's servers, and restart the broker.",
      ),
    );
  return obstacles;
}

function checkMember(server: FoundServer): Obstacle[] {
  const { member } = server;
  if (member === undefined) return [];
  const obstacles: Obstacle[] = [];
  if (settingIn(member, "dynamicConfigFile") !== undefined)
    obstacles.push(
      byHand(
        "ZooKeeper has dynamicConfigFile.",
        "Replace it and reconfigEnabled with server.N lines, and restart the member.",
      ),
    );
  if (clientPortOf(server) === undefined)
    obstacles.push(byHand("ZooKeeper has no clientPort, where deploy checks it.", "Add one, and restart the member."));
  if (settingIn(member, "dataDir") === undefined)
    obstacles.push(byHand("ZooKeeper has no dataDir.", "Write it in the member's file."));
  return obstacles;
}

const UNFIT = "which the system empties or deploy's units can't use.";
const MOVE_BY_HAND =
  "Stop the services, move their files to a directory such as /data/kafka, correct the settings and units, and start them.";

function checkPaths(server: FoundServer): Obstacle[] {
  const relocation = relocationOf(server);
  return relocation.paths.flatMap(({ key, path, after }) => {
    if (!posix.isAbsolute(path))
      return byHand(`${key} is the relative path ${path}.`, "Write it out in full in the server's file.");
    const { real, hasLostFiles } = directoryAt(server, path);
    if (hasLostFiles === true && key !== INSTALLATION)
      return deadEnd(
        `files have been deleted from ${path}, so a restart would fail or lose data.`,
        "Do not stop the services until the cluster is copied.",
      );
    if (after === path) {
      const isHiddenOrEmptied = /^\/(?:home|root|tmp|var\/tmp)\//.test(real);
      return isHiddenOrEmptied ? allowingFile(byHand(`${key} leads to ${real}, ${UNFIT}`, MOVE_BY_HAND)) : [];
    }
    const message = `${key} is ${path}, ${UNFIT}`;
    const move = relocation.moves.find(({ from }) => isWithin(from.real, real));
    const texts = key === INSTALLATION ? [path, after] : [after];
    const isWritable = texts.every(isPlain) && !/\p{C}/u.test(real);
    const risk = isWritable ? move && riskOf(move, relocation) : "its path has special characters";
    if (risk !== undefined) return byHand(message, `It must be moved by hand, because ${risk}. ${MOVE_BY_HAND}`);
    if (move === undefined) return byCommands(message, `Name ${after} instead, to which it leads.`);
    if (!changesDisk(move)) return byCommands(message, `Move it to ${after}.`);
    return byCommands(message, `Copy it to ${after}. That is another disk, so check that it has room for growth.`);
  });
}

function exposure({ path, user, isPublic }: ExposedPath): Obstacle {
  const message = `${user} can change ${path}, and could redirect what root writes in the installation.`;
  const ofPublic =
    "Other programs may rely on writing there. Give it to root with mode 755 if none does, or else move the installation.";
  return allowingFile(
    isPublic === true
      ? byHand(message, ofPublic)
      : byCommands(message, "Check that it is as you made it, and give it to root."),
  );
}

/** Such a service would start the former unit beside the new one, on the same data. */
function checkDependents({ broker }: FoundServer, { service, starter }: NamedService): Obstacle[] {
  if (starter.kind !== "unit" || starter.name === `${service}.service`) return [];
  const brokerUnit = broker?.starter.kind === "unit" ? broker.starter.name : undefined;
  return starter.dependents
    .filter((name) => name !== brokerUnit)
    .map((name) =>
      byHand(
        `${name} depends on ${starter.name}, which must get another name.`,
        `Remove that dependency, and run "systemctl daemon-reload". Once the cluster is adopted, name ${service}.service there.`,
      ),
    );
}
