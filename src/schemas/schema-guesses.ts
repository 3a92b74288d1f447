import type { Clock } from "../host/clock.ts";
import { ignoreOperational } from "../lib/error.ts";
import type { RegistryClient } from "./client.ts";

const VERDICTS_KEPT = 1000;
/** The schema may be registered for the topic later. */
const RECHECK_MS = 60_000;

/** Binary data, such as a Java Long, can start like a schema id by chance. Only the topic's own schemas are certain. */
export class SchemaGuesses {
  readonly #client: RegistryClient;
  readonly #clock: Clock;
  readonly #verdicts = new Map<string, { readonly isGuess: boolean; readonly untilMs: number }>();

  constructor(client: RegistryClient, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /** `expected` is TOPIC-key or TOPIC-value. False if the registry does not tell. */
  async isGuess(id: number, expected: string): Promise<boolean> {
    const key = `${id} ${expected}`;
    const known = this.#verdicts.get(key);
    if (known !== undefined && known.untilMs > this.#clock.monotonicMs()) return known.isGuess;
    const subjects = await this.#client.subjectsOf(id, expected).catch(ignoreOperational);
    const isGuess = subjects?.every((subject) => !belongsTo(subject, expected)) ?? known?.isGuess ?? false;
    if (this.#verdicts.size >= VERDICTS_KEPT) this.#verdicts.clear();
    this.#verdicts.set(key, { isGuess, untilMs: isGuess ? this.#clock.monotonicMs() + RECHECK_MS : Infinity });
    return isGuess;
  }
}

/** Confluent's serializers name a topic's subject TOPIC-key, TOPIC-value or TOPIC-RECORDNAME. */
function belongsTo(qualified: string, expected: string): boolean {
  const subject = qualified.replace(/^:[^:]*:/, "");
  if (/-(?:key|value)$/.test(subject)) return subject === expected;
  const topicOf = (name: string): string => name.slice(0, name.lastIndexOf("-") + 1);
  return topicOf(subject) === topicOf(expected);
}
