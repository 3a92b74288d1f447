import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import type { Api } from "../../../src/kafka/protocol/api.ts";
import { must } from "../../../src/lib/assert.ts";

const HOST = "127.0.0.1";
const SIZE_BYTES = 4;

/** Passes each client's connection on to a broker. It can hold one request back and disconnect its client. */
export class DelayingRelay {
  readonly #server: Server = createServer({ noDelay: true }, (client) => this.#relay(client));
  readonly #sockets = new Set<Socket>();
  readonly #brokerPort: number;
  #wanted: Api | undefined;
  #held: { readonly broker: Socket; readonly frame: Buffer } | undefined;

  constructor(brokerPort: number) {
    this.#brokerPort = brokerPort;
  }

  async listen(port: number): Promise<void> {
    await once(this.#server.listen(port, HOST), "listening");
  }

  holdNext(api: Api): void {
    this.#wanted = api;
  }

  /** Sends the held request on its own connection, and waits until the broker responds or disconnects. */
  async deliver(): Promise<void> {
    const { broker, frame } = must(this.#held, "a held request");
    this.#held = undefined;
    await new Promise((resolve) => broker.once("data", resolve).once("close", resolve).write(frame));
    broker.destroy();
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #relay(client: Socket): void {
    const broker = connect({ host: HOST, port: this.#brokerPort, noDelay: true });
    for (const socket of [client, broker]) {
      this.#sockets.add(socket);
      socket.on("error", () => undefined).on("close", () => this.#sockets.delete(socket));
    }
    broker.on("data", (data) => client.write(data)).on("close", () => client.end());
    client.on("close", () => {
      if (this.#held?.broker !== broker) broker.end();
    });
    let input = Buffer.alloc(0);
    client.on("data", (data: Buffer) => {
      input = Buffer.concat([input, data]);
      while (input.length >= SIZE_BYTES && input.length >= SIZE_BYTES + input.readInt32BE(0)) {
        const frame = input.subarray(0, SIZE_BYTES + input.readInt32BE(0));
        input = input.subarray(frame.length);
        if (frame.readInt16BE(SIZE_BYTES) === this.#wanted?.key) {
          this.#wanted = undefined;
          this.#held = { broker, frame };
          client.destroy();
          return;
        }
        broker.write(frame);
      }
    });
  }
}
