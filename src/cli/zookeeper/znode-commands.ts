import { forEach } from "../../lib/async/for-each.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import { UsageError } from "../../lib/error.ts";
import { OPEN_ACL } from "../../zookeeper/client/operations.ts";
import type { Watcher } from "../../zookeeper/client/watches.ts";
import { ErrorCode } from "../../zookeeper/protocol/errors.ts";
import { CreateFlag, EventType, OpCode, WatcherType } from "../../zookeeper/protocol/op-codes.ts";
import { createRequest, createTTLRequest, pathRecord, removeWatchesRequest } from "../../zookeeper/protocol/records.ts";
import { childPath } from "../../zookeeper/tree/paths.ts";
import { integer, ShellError, validPath } from "./arguments.ts";
import { printStat, type Invocation, type ShellCommands } from "./command.ts";
import { aclLines, codeName, keeperMessage, parseAcl, statLines } from "./format.ts";
import { ZnodeError, type ShellSession } from "./session.ts";

/** The shell's commands that read and change znodes. Source: cli/ of ZooKeeper 3.5.9. */
export const ZNODE_COMMANDS: ShellCommands = {
  create: {
    usage: "[-s] [-e] [-c] [-t ttl] path [data] [acl]",
    options: ["s", "e", "c", "t:"],
    operandsMin: 1,
    run: create,
  },
  delete: { usage: "[-v version] path", options: ["v:"], operandsMin: 1, run: deleteOne },
  deleteall: { usage: "path", operandsMin: 1, run: deleteAll },
  rmr: {
    usage: "path",
    operandsMin: 1,
    run: (call) => {
      call.err("The command 'rmr' has been deprecated. Please use 'deleteall' instead.");
      return deleteAll(call);
    },
  },
  get: { usage: "[-s] [-w] path", options: ["s", "w"], operandsMin: 1, run: get },
  set: { usage: "[-s] [-v version] path data", options: ["s", "v:"], operandsMin: 2, run: set },
  stat: { usage: "[-w] path", options: ["w"], operandsMin: 1, run: stat },
  ls: { usage: "[-s] [-w] [-R] path", options: ["s", "w", "R"], operandsMin: 1, run: list },
  ls2: { usage: "path [watch]", operandsMin: 1, run: listWithStat },
  getAcl: { usage: "[-s] path", options: ["s"], operandsMin: 1, run: getAcl },
  setAcl: { usage: "[-s] [-v version] [-R] path acl", options: ["s", "v:", "R"], operandsMin: 2, run: setAcl },
  sync: { usage: "path", operandsMin: 1, run: sync },
  removewatches: { usage: "path [-c|-d|-a] [-l]", options: ["c", "d", "a", "l"], operandsMin: 1, run: removeWatches },
};

const TTL_MS_MAX = 2 ** 40 - 1;
/** Half of a member's default `globalOutstandingLimit`, so other clients are not held up. */
const REQUESTS_AT_ONCE = 500;

function pathOf({ operands }: Invocation): string {
  return validPath(operands[0] ?? "");
}

function versionOf({ options }: Invocation): number {
  return Number(integer(options.get("v") ?? "-1", "-v argument", 32));
}

/** A watch is set by -w, or by a second operand as in ZooKeeper 3.4. */
function watcherOf({ options, operands, session, err }: Invocation, name: string, flags: string): Watcher | undefined {
  if (operands.length > 1)
    err(`'${name} path [watch]' has been deprecated. Please use '${name} ${flags} path' instead.`);
  return options.has("w") || operands.length > 1 ? session.watcher : undefined;
}

function createMode({ options }: Invocation): { type: OpCode; flags: CreateFlag; ttl?: number } {
  const [sequential, ephemeral, container] = [options.has("s"), options.has("e"), options.has("c")];
  if (container && (ephemeral || sequential))
    throw new UsageError("-c cannot be combined with -s or -e. Containers cannot be ephemeral or sequential.");
  const ttlText = options.get("t");
  if (ttlText !== undefined) {
    const ttl = Number(integer(ttlText, "-t argument", 64));
    if (ephemeral || container)
      throw new UsageError(`TTLs cannot be used with ${ephemeral ? "Ephemeral" : "Container"} znodes`);
    if (ttl <= 0 || ttl > TTL_MS_MAX)
      throw new UsageError(`ttl must be positive and cannot be larger than: ${TTL_MS_MAX}`);
    const flags = sequential ? CreateFlag.persistentSequentialWithTtl : CreateFlag.persistentWithTtl;
    return { type: OpCode.createTTL, flags, ttl };
  }
  if (container) return { type: OpCode.createContainer, flags: CreateFlag.container };
  if (ephemeral) return { type: OpCode.create, flags: CreateFlag[sequential ? "ephemeralSequential" : "ephemeral"] };
  return { type: OpCode.create, flags: CreateFlag[sequential ? "persistentSequential" : "persistent"] };
}

async function create(call: Invocation): Promise<void> {
  const { session, options, err } = call;
  const { type, flags, ttl } = createMode(call);
  const [given = "", text, aclText] = call.operands;
  const acl = aclText === undefined ? OPEN_ACL : parseAcl(aclText, err);
  const path = validPath(given, { sequential: options.has("s") });
  const encode = (full: string): Buffer => {
    const request = { path: full, data: text === undefined ? null : Buffer.from(text), acl, flags };
    return ttl === undefined ? createRequest.encode(request) : createTTLRequest.encode({ ...request, ttl });
  };
  const created = await session.unless(ErrorCode.invalidACL, path, (client) =>
    client.send(type, path, encode, (reader) => pathRecord.read(reader).path),
  );
  if (created === undefined) {
    err(keeperMessage(ErrorCode.invalidACL, path));
    throw new ZnodeError(ErrorCode.invalidACL, path);
  }
  err(`Created ${created.slice(session.address.chroot.length) || "/"}`);
}

async function deleteOne(call: Invocation): Promise<void> {
  const [, old] = call.operands;
  if (old !== undefined)
    call.err("'delete path [version]' has been deprecated. Please use 'delete [-v version] path' instead.");
  // Apache's shell ignores a version in the old position, and deletes whatever is there.
  const version = old === undefined || call.options.has("v") ? versionOf(call) : Number(integer(old, "version", 32));
  const path = pathOf(call);
  await call.session.call(path, (client) => client.delete(path, version));
}

async function deleteAll(call: Invocation): Promise<void> {
  const { session } = call;
  const root = pathOf(call);
  // The root cannot be deleted, and trying would first delete everything else. Apache's shell fails here too.
  if (root === "/") throw new ZnodeError(ErrorCode.badArguments, root);
  await session.call(root, (client) => client.exists(root));
  const paths: string[] = [];
  for (let level = [root]; level.length > 0; level = await childrenOfAll(session, level)) pushAll(paths, level);
  // A member carries out a session's requests in order, so children go before their parents.
  await forEach(paths.toReversed(), REQUESTS_AT_ONCE, async (path) => {
    await session.unless(ErrorCode.noNode, path, (client) => client.delete(path));
  });
}

async function childrenOfAll(session: ShellSession, parents: readonly string[]): Promise<string[]> {
  const paths: string[] = [];
  await forEach(parents, REQUESTS_AT_ONCE, async (parent) => {
    for (const name of (await session.children(parent)) ?? []) paths.push(childPath(parent, name));
  });
  return paths;
}

/** Visits all children of a znode before any of theirs. */
async function visitDescendants(
  session: ShellSession,
  parent: string,
  watcher: Watcher | undefined,
  visit: (path: string) => Promise<void> | void,
): Promise<void> {
  const paths = ((await session.children(parent, watcher)) ?? []).map((name) => childPath(parent, name));
  for (const path of paths) await visit(path);
  for (const path of paths) await visitDescendants(session, path, watcher, visit);
}

async function get(call: Invocation): Promise<void> {
  const watcher = watcherOf(call, "get", "[-s] [-w]");
  const path = pathOf(call);
  const node = await call.session
    .call(path, (client) => client.getData(path, watcher))
    .catch((error: unknown) => {
      if (!(error instanceof ZnodeError)) throw error;
      const exception = `org.apache.zookeeper.KeeperException$${codeName(error.znodeCode).replaceAll(" ", "")}Exception`;
      throw new ShellError(`${exception}: ${keeperMessage(error.znodeCode, path)}`);
    });
  call.bytes(node.data ?? Buffer.from("null"));
  if (call.options.has("s")) printStat(call, node.stat);
}

async function set(call: Invocation): Promise<void> {
  const [path, version] = [pathOf(call), versionOf(call)];
  const data = Buffer.from(call.operands[1] ?? "");
  const after = await call.session.call(path, (client) => client.setData(path, data, version));
  if (call.options.has("s")) printStat(call, after);
}

async function stat(call: Invocation): Promise<void> {
  const watcher = watcherOf(call, "stat", "[-w]");
  const path = pathOf(call);
  printStat(call, await call.session.call(path, (client) => client.exists(path, watcher)));
}

async function list(call: Invocation): Promise<void> {
  const { session, options, out } = call;
  const watcher = watcherOf(call, "ls", "[-w]");
  const path = pathOf(call);
  if (options.has("R")) {
    await session.call(path, (client) => client.getData(path, watcher));
    out(path);
    return visitDescendants(session, path, watcher, out);
  }
  const listed = await session.call(path, (client) => client.getChildren(path, watcher));
  const names = `[${listed.children.toSorted().join(", ")}]`;
  if (!options.has("s")) return out(names);
  // Apache's shell puts its line break after the stat instead of before it.
  const [first = "", ...rest] = statLines(listed.stat);
  for (const line of [names + first, ...rest, ""]) out(line);
}

async function listWithStat(call: Invocation): Promise<void> {
  call.err("'ls2' has been deprecated. Please use 'ls [-s] path' instead.");
  const path = pathOf(call);
  const watcher = call.operands.length > 1 ? call.session.watcher : undefined;
  const listed = await call.session.call(path, (client) => client.getChildren(path, watcher));
  call.out(`[${listed.children.join(", ")}]`);
  printStat(call, listed.stat);
}

async function getAcl(call: Invocation): Promise<void> {
  const path = pathOf(call);
  const node = await call.session.call(path, (client) => client.getACL(path));
  for (const line of node.acl.flatMap(aclLines)) call.out(line);
  if (call.options.has("s")) printStat(call, node.stat);
}

async function setAcl(call: Invocation): Promise<void> {
  const { session, options } = call;
  const acl = parseAcl(call.operands[1] ?? "", call.err);
  const [root, version] = [pathOf(call), versionOf(call)];
  if (!options.has("R")) {
    const after = await session.call(root, (client) => client.setACL(root, acl, version));
    if (options.has("s")) printStat(call, after);
    return;
  }
  const apply = async (path: string): Promise<void> => {
    try {
      await session.call(path, (client) => client.setACL(path, acl, version));
    } catch (error) {
      if (!(error instanceof ZnodeError)) throw error;
      call.out(keeperMessage(error.znodeCode, path));
    }
  };
  await session.call(root, (client) => client.getData(root));
  await apply(root);
  await visitDescendants(session, root, undefined, apply);
}

async function sync(call: Invocation): Promise<void> {
  const path = pathOf(call);
  await call.session.call(path, (client) => client.sync(path));
  call.out("Sync is OK");
}

async function removeWatches(call: Invocation): Promise<void> {
  const { session, options } = call;
  const path = pathOf(call);
  const type = options.has("c") ? WatcherType.children : options.has("d") ? WatcherType.data : WatcherType.any;
  const encode = (full: string): Buffer => removeWatchesRequest.encode({ path: full, type });
  if (!options.has("l") || session.client.state === "connected")
    await session.call(path, (client) => client.send(OpCode.removeWatches, path, encode, () => undefined));
  if (type !== WatcherType.data && session.client.forgetWatches(EventType.nodeChildrenChanged, path))
    session.events.event("SyncConnected", "ChildWatchRemoved", path);
  if (type !== WatcherType.children && session.client.forgetWatches(EventType.nodeDataChanged, path))
    session.events.event("SyncConnected", "DataWatchRemoved", path);
}
