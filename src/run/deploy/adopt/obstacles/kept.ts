import { brokerKeys } from "../../../../kafka/config/broker-keys.ts";
import { isBrokerKey } from "../../../../kafka/config/listener-keys.ts";
import { refusalOf } from "../../../../lib/config/key.ts";
import { jaasPathIn } from "../../../../lib/java/jaas-file.ts";
import { servicesFoundOn, type FoundServer, type NamedService } from "../found.ts";
import { isWithin } from "../moves.ts";
import { isInHome, storesIn } from "../named-files.ts";
import { inFile, type Obstacle } from "./obstacle.ts";

/** What preflight will refuse among the things that the cluster file leaves out. The operator should know before a restart. */
export function keptObstacles(server: FoundServer): Obstacle[] {
  return [...checkSecrets(server), ...servicesFoundOn(server).flatMap((service) => checkFiles(server, service))];
}

function checkSecrets({ broker }: FoundServer): Obstacle[] {
  return [...(broker?.properties.values() ?? [])].flatMap(({ key, value }) => {
    const declared = isBrokerKey(key) ? brokerKeys[key] : undefined;
    if (declared?.type !== "password" || refusalOf(declared, value) === undefined) return [];
    return inFile(
      `Odradek refuses ${key}: ${declared.reason}.`,
      "Go on only if you can do without it, and then list it under unset in the cluster file.",
    );
  });
}

function checkFiles({ install }: FoundServer, { service, launch, properties }: NamedService): Obstacle[] {
  const movesAlong = (path: string): boolean => install !== undefined && isWithin(install, path);
  return [jaasPathIn(launch.environment) ?? "", ...storesIn(properties)]
    .filter((path) => isInHome(path) && !movesAlong(path))
    .map((path) =>
      inFile(
        `${service} needs ${path}, but deploy's units hide the home directories.`,
        "Copy it to the installation's config directory, and give the new path in the cluster file.",
      ),
    );
}
