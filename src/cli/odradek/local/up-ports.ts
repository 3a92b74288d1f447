import { holdsCluster, newListens, type ClusterFlags } from "../../../run/local-cluster/cluster-directory.ts";
import { reservePorts } from "../../../run/local-cluster/kit/free-ports.ts";
import type { Listen } from "../../../run/local-cluster/layout.ts";
import { runningNearby } from "../../../run/local-cluster/nearby.ts";
import { describeTaken, takenPorts } from "../../../run/local-cluster/ports.ts";
import { OperationalError } from "../../../lib/error.ts";
import { joined } from "../../../lib/text/printable.ts";
import { shellWord } from "../../../lib/text/shell-word.ts";
import { someOf } from "../../../lib/text/wording.ts";

/** Gives a new cluster free ports, except for those that the options name. An existing cluster keeps its own. */
export async function onFreePorts<Options extends ClusterFlags & { readonly dir: string }>(
  options: Options,
  run: (options: Options) => Promise<number>,
): Promise<number> {
  const ports = (await holdsCluster(options.dir)) ? undefined : await reservePorts(options.nodes);
  try {
    return await run({ ...ports?.flags, ...options });
  } finally {
    await ports?.release();
  }
}

/** Call it before creating files, so that the user can still pass the flag that the error suggests. */
export async function expectNewPortsFree(directory: string, flags: ClusterFlags): Promise<void> {
  await expectFree(await newListens(directory, flags), { isNew: true });
}

/** Throws EADDRINUSE, with a line for each local cluster that is in the way, and for each other port. */
export async function expectFree(listens: readonly Listen[], { isNew }: { readonly isNew: boolean }): Promise<void> {
  let taken = await takenPorts(listens);
  if (taken.length === 0) return;
  const lines: string[] = [];
  for (const { directory, pids } of await runningNearby()) {
    const held = taken.filter(({ holder }) => holder !== undefined && pids.includes(holder.pid));
    if (held.length === 0) continue;
    taken = taken.filter((one) => !held.includes(one));
    const ports = `${held.length === 1 ? "port" : "ports"} ${someOf(held.map(({ port }) => port))}`;
    const option = `--dir ${shellWord(directory)}`;
    lines.push(
      `the cluster in ${directory} is running on ${ports}: use it with ${option}, or stop it with odradek down ${option}`,
    );
  }
  const advice = isNew ? ["to let a new cluster choose free ports, which it keeps, use --free-ports"] : [];
  throw new OperationalError("EADDRINUSE", joined([...lines, ...taken.map(describeTaken), ...advice], "\n"));
}
