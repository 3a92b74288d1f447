import type { Host } from "../../host/host.ts";
import type { Zxid } from "../protocol/ids.ts";
import type { Znode } from "../tree/nodes.ts";
import { NO_OWNER } from "../tree/owner.ts";
import { SYSTEM_PATH } from "../tree/paths.ts";
import type { DataTree } from "../tree/tree.ts";
import { copyName } from "./file-names.ts";
import { writeSnapshot } from "./snapshots.ts";

/**
 * A leader normally makes a member discard only uncommitted transactions. But if a majority has lost its data, their
 * leader discards committed ones too, and the member cannot tell which it is. So it keeps a snapshot whenever it is to
 * give up a write to a persistent znode. A member that is merely behind gives up none.
 */

/** The newest, and those with the most discarded znodes. */
const COPIES_MAX = 3;
const COPY = /^version-2\.discarded-\w+-(\d+)$/;

/** The number of persistent znodes whose last write a truncation to `zxid` takes back. */
export function discardedByTruncation(tree: DataTree, zxid: Zxid): number {
  return countWrittenAfter(tree, topLevel(tree), zxid);
}

/** The number of persistent znodes whose last write `next` lacks, and has not overwritten or deleted. */
export function discardedBySnapshot(tree: DataTree, next: DataTree): number {
  const counterpart = ({ name, row }: Znode, parent: Znode): Znode | undefined => {
    const found = parent.children?.get(name);
    if (found === undefined || next.stats.czxid(found.row) !== tree.stats.czxid(row)) return undefined;
    return next.stats.ctime(found.row) === tree.stats.ctime(row) ? found : undefined;
  };
  const top = topLevel(tree);
  // The zxids of unrelated histories can't be compared.
  if (!top.some((node) => counterpart(node, next.root))) return countWrittenAfter(tree, top, 0);
  let count = 0;
  const waiting: [Iterable<Znode>, Znode][] = [[top, next.root]];
  for (const [nodes, parent] of waiting) {
    const mayHaveDeleted = next.stats.pzxid(parent.row) > tree.lastZxid;
    for (const node of nodes) {
      const found = counterpart(node, parent);
      if (found === undefined) {
        if (!mayHaveDeleted) count += countWrittenAfter(tree, [node], 0);
        continue;
      }
      if (node.owner === NO_OWNER && next.stats.mzxid(found.row) < tree.stats.mzxid(node.row)) count += 1;
      if (node.children !== undefined) waiting.push([node.children.values(), found]);
    }
  }
  return count;
}

/** Resolves once the copy is durable. The directory can take the place of `version-2`. */
export async function keepDiscarded(host: Host, dataDir: string, tree: DataTree, znodes: number): Promise<void> {
  const { disk } = host;
  const name = `${copyName("discarded", host.clock.wallMs())}-${znodes}`;
  const path = `${dataDir}/${name}`;
  // An unfinished copy must not count as one, or it could displace a complete one.
  const unfinished = `${dataDir}/discarded.tmp`;
  await disk.removeDirectory(unfinished);
  await disk.makeDirectory(unfinished);
  await writeSnapshot(host, unfinished, tree, () => true);
  await disk.removeDirectory(path);
  await disk.rename(unfinished, path);
  await disk.syncDirectory(dataDir);
  host.log.warn("The leader lacks writes that this member has; kept a snapshot before discarding them", {
    path,
    znodes,
    action:
      "A few uncommitted writes are normal after a failover. If other members lost their data, run odradek recover",
  });
  const sizeOf = (copy: string): number => Number(COPY.exec(copy)?.[1]);
  const others = (await disk.readDirectory(dataDir))
    .map((entry) => entry.name)
    .filter((other) => other !== name && COPY.test(other))
    .toSorted((a, b) => sizeOf(b) - sizeOf(a) || (a < b ? 1 : -1));
  for (const other of others.slice(COPIES_MAX - 1)) await disk.removeDirectory(`${dataDir}/${other}`);
}

function topLevel(tree: DataTree): Znode[] {
  return [...(tree.root.children?.values() ?? [])].filter(({ name }) => `/${name}` !== SYSTEM_PATH);
}

function countWrittenAfter({ stats }: DataTree, tops: readonly Znode[], zxid: number): number {
  let count = 0;
  const waiting = [...tops];
  for (let node = waiting.pop(); node !== undefined; node = waiting.pop()) {
    if (node.owner === NO_OWNER && stats.mzxid(node.row) > zxid) count += 1;
    node.children?.forEach((child) => void waiting.push(child));
  }
  return count;
}
