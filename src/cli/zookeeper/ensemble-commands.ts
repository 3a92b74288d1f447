import { USER_FILE_BYTES_MAX } from "../../host/disk.ts";
import { realDisk } from "../../host/real/disk.ts";
import { plainMessage, toError, UsageError } from "../../lib/error.ts";
import { decodeProperties } from "../../lib/java/properties.ts";
import { OpCode } from "../../zookeeper/protocol/op-codes.ts";
import { getDataResponse, readRequest, reconfigRequest } from "../../zookeeper/protocol/records.ts";
import { CONFIG_PATH } from "../../zookeeper/tree/paths.ts";
import { ShellError } from "./arguments.ts";
import { printStat, type Invocation, type ShellCommands } from "./command.ts";

const RECONFIG_USAGE =
  "[-s] [-v version] [[-file path] | [-members serverID=host:port1:port2;port3[,...]*]] | " +
  "[-add serverId=host:port1:port2;port3[,...]]* [-remove serverId[,...]*]";

/** The shell's commands for the ensemble's membership. */
export const ENSEMBLE_COMMANDS: ShellCommands = {
  config: { usage: "[-c] [-w] [-s]", options: ["c", "w", "s"], operandsMin: 0, run: config },
  reconfig: {
    usage: RECONFIG_USAGE,
    options: ["s", "v:", "file:", "members:", "add:", "remove:"],
    operandsMin: 0,
    run: reconfig,
  },
};

async function config(call: Invocation): Promise<void> {
  const { session, options } = call;
  const hasChroot = session.address.chroot !== "";
  if (hasChroot && options.has("w")) throw new UsageError("config -w needs a connection without a chroot path");
  const outsideChroot = (): Buffer => readRequest.encode({ path: CONFIG_PATH, watch: false });
  const { data, stat } = await session.call(CONFIG_PATH, (client) =>
    hasChroot
      ? client.send(OpCode.getData, "/", outsideChroot, (reader) => getDataResponse.read(reader))
      : client.getData(CONFIG_PATH, options.has("w") ? session.watcher : undefined),
  );
  if (options.has("c")) {
    const text = data?.toString() ?? "";
    const addresses = Array.from(text.matchAll(/^server\.[^;\n]*(?:;(.*))?$/gm), ([, address = ""]) => address);
    call.out(`${/^version=(.*)$/m.exec(text)?.[1] ?? ""} ${addresses.join(",")}`);
  } else call.bytes(data ?? Buffer.from("null"));
  if (options.has("s")) printStat(call, stat);
}

async function reconfig(call: Invocation): Promise<void> {
  const { session, options } = call;
  const [file, version] = [options.get("file"), options.get("v")];
  const replaces = file !== undefined || options.has("members");
  const changes = options.has("add") || options.has("remove");
  if (!replaces && !changes) throw new UsageError(`reconfig ${RECONFIG_USAGE}`);
  if (version !== undefined && !/^[\da-f]{1,13}$/i.test(version))
    throw new UsageError("-v must be followed by a long (configuration version)");
  if (replaces && changes)
    throw new UsageError(
      "Can't use -file or -members together with -add or -remove (mixing incremental and non-incremental modes is not allowed)",
    );
  if (file !== undefined && options.has("members"))
    throw new UsageError("Can't use -file and -members together (conflicting non-incremental modes)");
  const lower = (name: string): string | null => options.get(name)?.toLowerCase() ?? null;
  const body = reconfigRequest.encode({
    joiningServers: lower("add"),
    leavingServers: lower("remove"),
    newMembers: file === undefined ? lower("members") : await membersIn(file),
    curConfigId: version === undefined ? -1 : Number.parseInt(version, 16),
  });
  const { data, stat } = await session.call("", (client) =>
    client.send(
      OpCode.reconfig,
      "/",
      () => body,
      (reader) => getDataResponse.read(reader),
    ),
  );
  call.out("Committed new configuration:");
  call.bytes(data ?? Buffer.alloc(0));
  if (options.has("s")) printStat(call, stat);
}

async function membersIn(file: string): Promise<string> {
  try {
    const properties = decodeProperties(await realDisk.readFile(file, USER_FILE_BYTES_MAX), file);
    return Array.from(properties.values(), ({ key, value }) => `${key}=${value.trim()}`).join(",");
  } catch (error) {
    throw new ShellError(`Error processing ${file}: ${plainMessage(toError(error))}`);
  }
}
