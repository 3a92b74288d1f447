import { UsageError } from "../../lib/error.ts";
import { ErrorCode } from "../../zookeeper/protocol/errors.ts";
import { parentPath, QUOTA_PATH } from "../../zookeeper/tree/paths.ts";
import { integer, ShellError, validPath } from "./arguments.ts";
import type { Invocation, ShellCommands } from "./command.ts";
import type { ShellSession } from "./session.ts";

const SET_USAGE = "-n|-b val path";

/** A quota is a pair of znodes below /zookeeper/quota, which the client maintains. Source: Quotas.java. */
export const QUOTA_COMMANDS: ShellCommands = {
  setquota: { usage: SET_USAGE, options: ["n:", "b:"], operandsMin: 1, run: setQuota },
  listquota: { usage: "path", operandsMin: 1, run: listQuota },
  delquota: { usage: "[-n|-b] path", options: ["n", "b"], operandsMin: 1, run: deleteQuota },
};

const LIMITS = "zookeeper_limits";
const STATS = "zookeeper_stats";

/** -1 means no limit. */
interface Quota {
  readonly count: string;
  readonly bytes: string;
}

const UNLIMITED: Quota = { count: "-1", bytes: "-1" };

function quotaText({ count, bytes }: Quota): string {
  return `count=${count},bytes=${bytes}`;
}

async function readQuota(session: ShellSession, path: string): Promise<Quota | undefined> {
  const node = await session.unless(ErrorCode.noNode, validPath(path), (client) => client.getData(path));
  if (node === undefined) return undefined;
  const text = node.data?.toString() ?? "";
  const value = (name: string): string => new RegExp(`(?:^|,)${name}=(-?\\d+)`).exec(text)?.[1] ?? "-1";
  return { count: value("count"), bytes: value("bytes") };
}

async function writeQuota(session: ShellSession, path: string, quota: Quota): Promise<void> {
  await session.call(path, (client) => client.setData(path, Buffer.from(quotaText(quota))));
}

async function setQuota({ session, options, operands }: Invocation): Promise<void> {
  if (options.size !== 1) throw new UsageError(`setquota ${SET_USAGE}`);
  const count = options.get("n");
  const change =
    count === undefined
      ? { bytes: String(integer(options.get("b") ?? "", "-b argument", 64)) }
      : { count: String(integer(count, "-n argument", 32)) };
  const path = validPath(operands[0] ?? "");
  const directory = validPath(QUOTA_PATH + path);
  if ((await session.unless(ErrorCode.noNode, path, (client) => client.exists(path))) === undefined)
    throw new ShellError(`${path} does not exist.`);
  const child = (await session.children(directory))?.find((name) => !name.startsWith("zookeeper_"));
  if (child !== undefined) throw new ShellError(`${path} has child ${child} which has a quota`);
  const ancestors: string[] = [];
  for (let at = parentPath(directory); at !== "/"; at = parentPath(at)) ancestors.unshift(at);
  for (const ancestor of ancestors) {
    if ((await session.children(ancestor))?.includes(LIMITS) === true)
      throw new ShellError(`${path} has a parent ${ancestor} which has a quota`);
  }
  const before = await readQuota(session, `${directory}/${LIMITS}`);
  if (before !== undefined) return writeQuota(session, `${directory}/${LIMITS}`, { ...before, ...change });
  const create = (at: string, quota?: Quota): Promise<unknown> =>
    session.unless(ErrorCode.nodeExists, at, (client) =>
      client.create(at, quota === undefined ? null : Buffer.from(quotaText(quota))),
    );
  for (const at of [...ancestors, directory]) await create(at);
  await create(`${directory}/${LIMITS}`, { ...UNLIMITED, ...change });
  await create(`${directory}/${STATS}`, { count: "0", bytes: "0" });
}

async function listQuota({ session, operands: [path = ""], out, err }: Invocation): Promise<void> {
  err(`absolute path is ${QUOTA_PATH}${path}/${LIMITS}`);
  for (const [what, name] of Object.entries({ quota: LIMITS, stat: STATS })) {
    const quota = await readQuota(session, `${QUOTA_PATH}${path}/${name}`);
    if (quota === undefined) return err(`quota for ${path} does not exist.`);
    out(`Output ${what} for ${path} ${quotaText(quota)}`);
  }
}

async function deleteQuota({ session, options, operands: [path = ""], out }: Invocation): Promise<void> {
  const directory = QUOTA_PATH + validPath(path);
  const limits = `${directory}/${LIMITS}`;
  const quota = await readQuota(session, limits);
  if (quota === undefined) return out(`Quota does not exist for ${path}`);
  if (options.size > 0)
    return writeQuota(session, limits, {
      count: options.has("n") ? "-1" : quota.count,
      bytes: options.has("b") ? "-1" : quota.bytes,
    });
  const remove = (at: string): Promise<void> => session.call(at, (client) => client.delete(at));
  for (const name of (await session.children(directory)) ?? []) await remove(`${directory}/${name}`);
  for (let at = directory; at !== QUOTA_PATH && (await session.children(at))?.length === 0; at = parentPath(at))
    await remove(at);
}
