import { expect, test } from "vitest";
import type { LogFields } from "../../host/log.ts";
import { realHost } from "../../host/real/host.ts";
import { BrokerConnection } from "../client/connection/broker-connection.ts";
import { updateMetadata } from "../protocol/messages/update-metadata.ts";
import { route } from "./request.ts";
import { Server } from "./server.ts";

test("a controller with a newer protocol is reported once, by the setting's name, however often it tries", async () => {
  const lines: string[] = [];
  const note = (message: string, fields?: LogFields) => void lines.push(`${message} ${JSON.stringify(fields)}`);
  const real = realHost({ logLevel: "silent" });
  const log = Object.assign(Object.create(real.log), { info: note, warn: note, error: note, child: () => log });
  const at = { host: "127.0.0.1", port: 0 };
  const limits = { requestBytesMax: 1000, idleMsMax: 0, connectionsMax: 100 };
  const routes = [route(updateMetadata, "none", () => ({ errorCode: 0 }))];
  const server = new Server({ ...real, log }, { listenerName: "PLAINTEXT", ...at, ...limits }, routes);
  await server.bind();
  server.process();
  const address = { ...at, port: server.port };
  const send = async (hex: string): Promise<void> => {
    const connection = await real.net.connect({ ...address, timeoutMs: 5000 });
    await new Promise((close) => {
      connection.start({ data: () => undefined, close });
      connection.write(Buffer.from(hex, "hex"));
    });
  };
  try {
    for (let attempt = 0; attempt < 5; attempt++) await send("0000000a0006000800000001ffff");
    expect(lines).toEqual([expect.stringMatching(/UpdateMetadata version 8.*inter\.broker\.protocol\.version/)]);
    await send("0000000a0063000000000001ffff");
    expect(lines[1]).toContain("unsupported API key 99");

    const timeouts = { connectTimeoutMs: 5000, requestTimeoutMs: 5000 };
    const controller = await BrokerConnection.connect(real, { ...address, clientId: "2", ...timeouts });
    const empty = { ungroupedPartitionStates: [], topicStates: [], liveBrokers: [] };
    await controller.send(updateMetadata, 6, { controllerId: 2, controllerEpoch: 1, brokerEpoch: 1, ...empty });
    controller.close();
    expect(lines[2]).toContain("The controller speaks this broker's protocol");
  } finally {
    await server.close();
  }
});
