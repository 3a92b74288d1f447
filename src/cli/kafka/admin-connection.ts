import type { Admin } from "../../admin/admin.ts";
import { protocolOf } from "../../kafka/client/connection/security.ts";
import { createPersistentPaths } from "../../kafka/znodes/operations.ts";
import { paths } from "../../kafka/znodes/paths.ts";
import type { Step } from "../../kafka/znodes/requests.ts";
import { errorCode } from "../../lib/error.ts";
import { withAdmin, type AdminIo, type SessionOptions } from "../connection/admin-session.ts";
import { parseBootstrap } from "../connection/bootstrap.ts";
import { ClientConfig, readProperties } from "../connection/client-properties.ts";
import type { GivenOptions, OptionSpec } from "./jopt.ts";
import { inZooKeeper, scriptSecurity } from "./with-zookeeper.ts";
import { brokersInZooKeeper } from "./zookeeper-brokers.ts";

export const CONNECTION_SPECS: readonly OptionSpec[] = [
  {
    name: "bootstrap-server",
    arg: "required",
    requiredUnless: [],
    help: "Brokers to connect to, as a comma-separated list of host:port.",
  },
  { name: "command-config", arg: "required", help: "Properties file with admin client configs." },
];

/** For scripts that also accept --zookeeper to find the brokers. */
export const CONNECTION_OR_ZOOKEEPER_SPECS: readonly OptionSpec[] = [
  ...CONNECTION_SPECS.map((spec) =>
    spec.name === "bootstrap-server" ? { ...spec, requiredUnless: ["zookeeper"] } : spec,
  ),
  {
    name: "zookeeper",
    arg: "required",
    help: "ZooKeeper connect string (host:port,.../chroot), instead of --bootstrap-server.",
  },
];

const CLIENT_KEYS = ["client.id", "request.timeout.ms", "default.api.timeout.ms"];

/** Builds the connection options. Throws ERR_USAGE, or the errors of `brokersInZooKeeper`. */
export async function sessionOptions(options: GivenOptions, io: AdminIo, timeoutMs?: number): Promise<SessionOptions> {
  const { host, err } = io;
  const path = options.one("command-config");
  const settings = new ClientConfig(
    await readProperties({
      disk: host.disk,
      ...(path !== undefined && { file: { option: "--command-config", path } }),
    }),
    CLIENT_KEYS,
  );
  for (const notice of settings.notices) err(notice);
  const totalTimeoutMs = timeoutMs ?? settings.number("default.api.timeout.ms", 1) ?? 60_000;
  const security = await settings.security(host);
  const connect = options.one("zookeeper");
  return {
    bootstrap:
      connect === undefined
        ? parseBootstrap(options.one("bootstrap-server") ?? "", "--bootstrap-server")
        : await brokersInZooKeeper(
            connect,
            totalTimeoutMs,
            io,
            protocolOf(security),
            await scriptSecurity(options, host),
          ),
    security,
    clientId: settings.text("client.id") ?? "odradek-admin",
    requestTimeoutMs: timeoutMs ?? settings.number("request.timeout.ms", 1) ?? 30_000,
    totalTimeoutMs,
  };
}

export interface AdminWork {
  atBroker(admin: Admin): Promise<void>;
  /** For --zookeeper, if no broker has a listener of the client's security protocol. */
  onZnodes(): Step<void>;
  /** Whether `onZnodes` may prepare a cluster whose brokers have never run. */
  readonly mayBeFirst?: boolean;
}

/** Works through a broker if it can, because a broker checks more and knows its defaults. */
export async function administer(options: GivenOptions, io: AdminIo, work: AdminWork): Promise<void> {
  let session: SessionOptions;
  try {
    session = await sessionOptions(options, io);
  } catch (error) {
    if (errorCode(error) !== "ERR_NO_BROKERS") throw error;
    return inZooKeeper(options.one("zookeeper") ?? "", options, io.host, async (zookeeper) => {
      if (work.mayBeFirst === true) {
        // If this fails, so does the next step, with a better message.
        await zookeeper.client.createChroot();
        await zookeeper.run(createPersistentPaths());
      } else if (!(await zookeeper.client.exists(paths.brokerIds)).ok) throw error;
      await zookeeper.run(work.onZnodes());
    });
  }
  return withAdmin(io, session, (admin) => work.atBroker(admin));
}
