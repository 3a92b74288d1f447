import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { apiVersions } from "../../kafka/protocol/messages/api-versions.ts";
import { isOperational, toError } from "../../lib/error.ts";
import { formatted, type Printable } from "../../lib/text/printable.ts";
import { withAdmin } from "../connection/admin-session.ts";
import { apiVersionsText } from "../print/api-versions.ts";
import { CONNECTION_SPECS, sessionOptions } from "./admin-connection.ts";
import { adminScript, ScriptExit, type Script } from "./script.ts";

/** kafka-broker-api-versions.sh. Source: core/…/admin/BrokerApiVersionsCommand.scala of Apache Kafka 2.7.1. */

const SCRIPT: Script = { name: "kafka-broker-api-versions.sh", specs: CONNECTION_SPECS };

/** Health checks run this script, so like Apache's it gives up soon unless a file sets the timeouts. */
const TIMEOUT_MS = 5000;

export const kafkaBrokerApiVersions = adminScript(SCRIPT, async (options, io) => {
  const session = await sessionOptions(options, io, options.has("command-config") ? undefined : TIMEOUT_MS);
  return withAdmin(io, session, async ({ client, cluster }) => {
    const { brokers } = await cluster.cluster();
    const lines = await Promise.all(
      brokers.map(
        async ({ id, host, port, rack }) =>
          formatted`${host}:${port} (id: ${id} rack: ${rack ?? "null"}) -> ${await versionsOf(client, id)}`,
      ),
    );
    for (const line of lines) io.out(line);
    return ScriptExit.ok;
  });
});

async function versionsOf(client: KafkaClient, broker: number): Promise<Printable> {
  try {
    const { response } = await client.send(broker, apiVersions, () => ({
      clientSoftwareName: "odradek",
      clientSoftwareVersion: "unknown",
    }));
    return apiVersionsText(response.apiKeys);
  } catch (error) {
    if (!isOperational(error)) throw error;
    return `ERROR: ${toError(error).message}`;
  }
}
