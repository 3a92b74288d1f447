import type { Decoded, Input } from "../../../src/codec/schema.ts";
import type { BrokerConnection } from "../../../src/kafka/client/connection/broker-connection.ts";
import type { Api } from "../../../src/kafka/protocol/api.ts";
import { errorName } from "../../../src/kafka/protocol/error-codes.ts";
import type { Target } from "./target.ts";

const POLL_MS = 25;
const POLLS_MAX = 400;

/** The requests of one sequence to one broker, and the transcript of its responses. */
export class Conversation {
  readonly target: Target;
  /** The name of the sequence's group and topic, and the prefix of any further ones. */
  readonly name: string;
  readonly lines: string[] = [];
  readonly #connections = new Map<string, BrokerConnection>();

  constructor(target: Target, name: string) {
    this.target = target;
    this.name = name;
  }

  /** Each sender has its own connection, because a share session ends with its connection. */
  async send<A extends Api>(
    api: A,
    version: number,
    request: Input<A["request"]>,
    sender = "admin",
  ): Promise<Decoded<A["response"]>> {
    const connection = this.#connections.get(sender) ?? (await this.target.settle(this.target.connect()));
    this.#connections.set(sender, connection);
    return this.target.settle(connection.send(api, version, request));
  }

  disconnect(sender: string): void {
    this.#connections.get(sender)?.close();
    this.#connections.delete(sender);
  }

  note(request: string, response: string): void {
    this.lines.push(`${request} -> ${response}`.replaceAll(this.name, "X"));
  }

  /** Repeats a request until its response is the awaited one, or the time is up. Returns the last response. */
  async poll<T>(ask: () => Promise<T>, isAwaited: (response: T) => boolean): Promise<T> {
    for (let polls = 0; ; polls++) {
      const response = await ask();
      if (isAwaited(response) || polls === POLLS_MAX) return response;
      await this.target.wait(POLL_MS);
    }
  }

  async until<T>(what: string, ask: () => Promise<T>, isAwaited: (response: T) => boolean): Promise<T> {
    const response = await this.poll(ask, isAwaited);
    if (isAwaited(response)) return response;
    throw new Error(`Timed out until ${what}: ${JSON.stringify(response)}\n${this.lines.join("\n")}`);
  }

  close(): void {
    for (const sender of this.#connections.keys()) this.disconnect(sender);
  }
}

export type Sequence = (talk: Conversation) => Promise<void>;

export async function transcript(target: Target, name: string, sequence: Sequence): Promise<string[]> {
  const talk = new Conversation(target, name);
  try {
    await sequence(talk);
    return talk.lines;
  } finally {
    talk.close();
  }
}

/** The error's name, or the details of a success. */
export function outcome(result: { readonly errorCode: number } | undefined, details = "OK"): string {
  if (result === undefined) return "no result";
  return result.errorCode === 0 ? details : errorName(result.errorCode);
}

export function sortedList(items: readonly (string | number)[]): string {
  return `[${items.map(String).toSorted().join(", ")}]`;
}

export function inclusiveRange(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, at) => first + at);
}
