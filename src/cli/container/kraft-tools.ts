import { OperationalError, UsageError } from "../../lib/error.ts";
import { formatted } from "../../lib/text/printable.ts";
import { memberState } from "../../zookeeper/client/four-letter-word.ts";
import { withAdmin, type AdminIo } from "../connection/admin-session.ts";
import { parseBootstrap } from "../connection/bootstrap.ts";
import { CONNECTION_SPECS, sessionOptions } from "../kafka/admin-connection.ts";
import type { GivenOptions } from "../kafka/jopt.ts";
import { adminScript, ScriptExit, type Script, type ScriptRun } from "../kafka/script.ts";

/* The commands of KRaft's tools that compose files use as health checks. Only the image has scripts for them. */

const TIMEOUT_MS = 5000;
const MEMBER_PORT = 2181;

const CLUSTER: Script = { name: "kafka-cluster.sh", specs: CONNECTION_SPECS, syntax: "argparse" };
const CLUSTER_SYNONYMS = new Map([
  ["-b", "--bootstrap-server"],
  ["-c", "--command-config"],
  ["--config", "--command-config"],
]);

export const kafkaCluster = withCommand(
  CLUSTER,
  "cluster-id",
  async (options, io) => {
    io.out(formatted`Cluster ID: ${(await describe(options, io)).clusterId ?? "null"}`);
  },
  CLUSTER_SYNONYMS,
);

const QUORUM: Script = {
  name: "kafka-metadata-quorum.sh",
  syntax: "argparse",
  specs: [
    ...CONNECTION_SPECS.map((spec) =>
      spec.requiredUnless ? { ...spec, requiredUnless: ["bootstrap-controller"] } : spec,
    ),
    {
      name: "bootstrap-controller",
      arg: "required",
      help: "A controller's host:port. The member on that host is asked.",
    },
    { name: "status", arg: "none", requiredUnless: [], help: "Print the cluster's id and its active controller." },
  ],
};

export const kafkaMetadataQuorum = withCommand(QUORUM, "describe", async (options, io) => {
  const controllers = options.one("bootstrap-controller");
  if (controllers === undefined) {
    const { clusterId, controllerId } = await describe(options, io);
    if (controllerId < 0) throw new OperationalError("ERR_UNREACHABLE", "the cluster has no controller yet");
    io.out(formatted`ClusterId:              ${clusterId ?? "null"}`);
    return io.out(formatted`LeaderId:               ${controllerId}`);
  }
  for (const { host } of parseBootstrap(controllers, "--bootstrap-controller")) {
    const state = await memberState(io.host, { host, port: MEMBER_PORT }, TIMEOUT_MS);
    if (state.kind === "serving") return io.out(formatted`Mode:                   ${state.mode}`);
  }
  throw new OperationalError("ERR_UNREACHABLE", `no member serves on port ${MEMBER_PORT} beside ${controllers}`);
});

async function describe(
  options: GivenOptions,
  io: AdminIo,
): Promise<{ clusterId: string | null; controllerId: number }> {
  const session = await sessionOptions(options, io, options.has("command-config") ? undefined : TIMEOUT_MS);
  return withAdmin(io, session, ({ cluster }) => cluster.cluster());
}

/** A script of which only one command exists. */
function withCommand(
  script: Script,
  command: string,
  work: (options: GivenOptions, io: AdminIo) => Promise<void>,
  synonyms: ReadonlyMap<string, string> = new Map(),
): ScriptRun<AdminIo> {
  return (argv, io) => {
    const words = argv.filter((word) => word !== command).map((word) => synonyms.get(word) ?? word);
    return adminScript(script, async (options) => {
      if (!argv.includes(command)) throw new UsageError(`expected ${command}: the other commands need KRaft mode`);
      await work(options, io);
      return ScriptExit.ok;
    })(words, io);
  };
}
