import type { Logger } from "../../host/log.ts";
import { serveHttp, type HttpServer, type Page } from "../../host/real/http/http.ts";
import { processEnvironment } from "../../host/real/process/process-facts.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { OperationalError, toError } from "../../lib/error.ts";
import { jsonChunks } from "../../lib/text/json-stream.ts";
import type { MemberConfig } from "../../zookeeper/config/member-config.ts";
import {
  ADMIN_COMMANDS,
  runAdminCommand,
  type AdminView,
  type ProcessFacts,
} from "../../zookeeper/server/admin-commands.ts";

const PROCESS: ProcessFacts = { environment: processEnvironment };

/**
 * Serves ZooKeeper's AdminServer, if the config asks for it. `member` returns undefined until the member has started.
 * Rejects with ERR_ADMIN_PORT if the port cannot be bound. Source: JettyAdminServer.
 */
export async function serveAdmin(
  log: Logger,
  { adminAddress, adminCommandURL, adminIdleTimeout, odradekListenOnLoopback }: MemberConfig,
  member: () => AdminView | undefined,
): Promise<HttpServer | undefined> {
  if (adminAddress === undefined) return undefined;
  const base = adminCommandURL
    .split("/")
    .reduce((path, part) => (part === "" ? path : `${path}/${encodeURI(part)}`), "");
  const index = async (): Promise<Page> => ({
    status: 200,
    contentType: "text/html; charset=utf-8",
    chunks: ADMIN_COMMANDS.map((name) => `<a href="${base}/${name}">${name}</a>\n<br/>\n`),
  });
  const command = async (name: string, parameters: URLSearchParams): Promise<Page> => ({
    status: 200,
    contentType: "application/json",
    chunks: jsonChunks(await runAdminCommand(name, parameters, member(), PROCESS)),
  });
  try {
    const server = await serveHttp({
      ...adminAddress,
      alsoOnLoopback: odradekListenOnLoopback,
      idleTimeoutMs: Math.max(0, adminIdleTimeout),
      pages: { [base || "/"]: index },
      below: { [`${base}/`]: (name, parameters) => (name === "" ? index() : command(name, parameters)) },
    });
    log.info("Started the AdminServer, which has no authentication", {
      ...adminAddress,
      port: server.port,
      path: base,
    });
    return server;
  } catch (error) {
    const cause = toError(error);
    throw new OperationalError(
      "ERR_ADMIN_PORT",
      `failed to start the AdminServer on ${formatAddress(adminAddress)}: ${cause.message}. ` +
        "Change admin.serverAddress or admin.serverPort, or set admin.enableServer=false",
      { cause },
    );
  }
}
