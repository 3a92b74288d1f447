import type { Discovery } from "../discover.ts";
import { clusterObstacles } from "./cluster.ts";
import { keptObstacles } from "./kept.ts";
import type { Obstacle } from "./obstacle.ts";
import { hasKnownSettings, serverObstacles, usesKraft } from "./server.ts";

export interface Verdict {
  /** Each names its servers. One that several servers share is listed once. */
  readonly obstacles: readonly Obstacle[];
  /** Whether it is known what the cluster file will say once the obstacles are gone. */
  readonly isDescribable: boolean;
}

/** Finds all that keeps the servers from being adopted. It does no I/O. */
export function judgeAdoption({ servers, failures }: Discovery): Verdict {
  const isComparable = failures.length === 0 && servers.every(hasKnownSettings) && !servers.some(usesKraft);
  const found = [
    ...servers.flatMap((server) =>
      [...serverObstacles(server), ...keptObstacles(server)].map((obstacle) => ({ obstacle, hosts: [server.sshHost] })),
    ),
    ...(isComparable ? clusterObstacles(servers) : []).map((obstacle) => ({ obstacle, hosts: [] })),
  ];
  const merged = new Map<string, { obstacle: Obstacle; hosts: string[] }>();
  for (const { obstacle, hosts } of found) {
    const key = obstacle.message + obstacle.fix;
    merged.set(key, { obstacle, hosts: [...(merged.get(key)?.hosts ?? []), ...hosts] });
  }
  const obstacles = Array.from(merged.values(), ({ obstacle, hosts }) =>
    hosts.length === 0 ? obstacle : { ...obstacle, message: `${hosts.join(", ")}: ${obstacle.message}` },
  );
  return {
    obstacles,
    isDescribable: isComparable && obstacles.every(({ remedy, allowsFile }) => allowsFile || remedy === "commands"),
  };
}
