import { IMAGE, type Engine } from "./engine.ts";
import type { Host } from "./host.ts";

/** Compose's network for the project `test`. */
export const NETWORK = "test_default";

let groups = 0;

/** kcat, with a bootstrap address and settings. */
export class Client {
  readonly #host: Host;
  /** Up to kcat's mode. */
  readonly command: readonly string[];

  private constructor(host: Host, program: readonly string[], address: string, settings: readonly string[]) {
    this.#host = host;
    this.command = [...program, "-b", address, ...settings.flatMap((setting) => ["-X", setting])];
  }

  static onHost(host: Host, address: string, ...settings: readonly string[]): Client {
    return new Client(host, ["kcat"], address, settings);
  }

  /** This machine's kcat, in a container of its own. */
  static inContainer(engine: Engine, address: string): Client {
    const options = `--rm -i --no-healthcheck -v /usr:/usr:ro --network ${NETWORK} --entrypoint kcat`;
    return new Client(engine, ["docker", "run", ...options.split(" "), IMAGE], address, []);
  }

  async produce(topic: string, ...records: readonly string[]): Promise<void> {
    await this.#host.succeed([...this.command, "-P", "-t", topic, "-X", "acks=all", "-X", "message.timeout.ms=45000"], {
      input: `${records.join("\n")}\n`,
    });
  }

  /** All records, sorted. In a new group, so that the coordinator's address must work too. */
  async consume(topic: string): Promise<string[]> {
    const mode = ["-G", `group-${++groups}`, "-o", "beginning", "-e", "-q", topic];
    return (await this.#host.succeed([...this.command, ...mode], { timeoutMs: 45_000 })).split("\n").toSorted();
  }

  /** kcat's listing of the brokers and topics. */
  metadata(): Promise<string> {
    return this.#host.succeed([...this.command, "-L"]);
  }

  async brokers(): Promise<string[]> {
    return [...(await this.metadata()).matchAll(/broker \d+ at (\S+)/g)].map(([, address = ""]) => address).toSorted();
  }

  async isServed(): Promise<boolean> {
    return (await this.#host.run([...this.command, "-L", "-m", "2"])).code === 0;
  }
}

/** Reads a topic from its start as a new share group, with the container's own command. The records are sorted. */
export async function takeFromQueue(
  engine: Engine,
  container: string,
  topic: string,
  count: number,
): Promise<string[]> {
  const odradek = (args: string) => engine.docker("exec", container, "odradek", ...args.split(" "));
  await odradek(`groups reset workers --share --topic ${topic} --to-earliest --execute`);
  return (await odradek(`consume ${topic} --share-group workers --max ${count}`)).split("\n").toSorted();
}
