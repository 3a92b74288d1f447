import { WILDCARD } from "../../kafka/protocol/acls.ts";
import { topicNameProblem } from "../../kafka/protocol/topic-name.ts";
import { assertNever } from "../../lib/assert.ts";
import { operand, shellWord } from "../../lib/text/shell-word.ts";
import { counted, durationText, someOf } from "../../lib/text/wording.ts";
import type { ApplicationFinding } from "./finding.ts";
import type { WriteRefusal } from "./refusals.ts";

/** A finding ends this long after its last refusal. */
export const RECENT_MS = 5 * 60_000;
/** Longer than a broker's restart, a burst above a quota, or the end of a replaced producer. */
const LASTING_MS = 30_000;
/** An application may start a moment before its topics are created, and a tool may look for one that is absent. */
const UNKNOWN = { countMin: 3, ageMsMin: 10_000 };
/** Each restart of a transactional application may fence its predecessor. */
const FENCINGS_MIN = 3;
/** The ids that Java's consumers give themselves, also in Kafka Streams and Connect. */
const CONSUMER_ID = /^(?!.*producer).*\bconsumer\b/;

/** Brokers cut a longer name in their history. */
const KEPT_NAME_LENGTH = 255;

/** Refusals with one cause and one cure, newest first. */
type Alike = readonly [WriteRefusal, ...WriteRefusal[]];

/** Takes the refusals newest first, and the topics that have too few in-sync replicas now. */
export function refusalFindings(
  refusals: readonly WriteRefusal[],
  underMinIsr: ReadonlySet<string>,
): ApplicationFinding[] {
  const groups = new Map<string, [WriteRefusal, ...WriteRefusal[]]>();
  for (const refusal of refusals) {
    if (refusal.lastAgeMs > RECENT_MS || (refusal.stage === "lookup" && CONSUMER_ID.test(refusal.clientId))) continue;
    const key = JSON.stringify(causeOf(refusal));
    if (groups.get(key)?.push(refusal) === undefined) groups.set(key, [refusal]);
  }
  return [...groups.values()].filter((alike) => !isRoutine(alike, underMinIsr)).map(findingOf);
}

function causeOf({ kind, error, stage, topic, transactionalId, principal }: WriteRefusal): unknown[] {
  if (kind === "fenced") return [kind, transactionalId ?? topic];
  if (kind === "not-authorized") return [error, topic, transactionalId, principal];
  return [error, topic, stage === "frame"];
}

function isRoutine(alike: Alike, underMinIsr: ReadonlySet<string>): boolean {
  const [{ kind, topic, runMs, lastAgeMs }] = alike;
  const hasLasted = alike.some((refusal) => refusal.runMs >= LASTING_MS);
  switch (kind) {
    case "too-large":
    case "not-authorized":
      return false;
    case "unknown-topic":
      return countOf(alike) < UNKNOWN.countMin || firstAgeOf(alike) < UNKNOWN.ageMsMin;
    case "too-few-replicas":
      return !hasLasted && !(underMinIsr.has(topic ?? "") && runMs + lastAgeMs >= LASTING_MS);
    case "fenced":
      return !hasLasted && fencingsOf(alike) < FENCINGS_MIN;
    case "throttled":
      return !hasLasted;
    default:
      return assertNever(kind);
  }
}

function countOf(alike: Alike): number {
  return alike.reduce((sum, { count }) => sum + count, 0);
}

function firstAgeOf(alike: Alike): number {
  return alike.reduce((ms, { firstAgeMs }) => Math.max(ms, firstAgeMs), 0);
}

/** One fencing may show in several of a client's requests. Without their ids, producers cannot be told apart. */
function fencingsOf(alike: Alike): number {
  const byClient = new Map<string, number>();
  for (const { clientId, clientHost, transactionalId, fencings } of alike) {
    const client = transactionalId === null ? "" : `${clientHost} ${clientId}`;
    byClient.set(client, Math.max(byClient.get(client) ?? 0, fencings));
  }
  return [...byClient.values()].reduce((sum, fencings) => sum + fencings, 0);
}

function findingOf(alike: Alike): ApplicationFinding {
  const [last] = alike;
  const clients = [...new Set(alike.map(({ clientId, clientHost }) => `${JSON.stringify(clientId)} at ${clientHost}`))];
  const count = countOf(alike);
  const when = count === 1 ? ago(last.lastAgeMs) : `first ${ago(firstAgeOf(alike))} and last ${ago(last.lastAgeMs)}`;
  const { cause, fix, commands = [] } = explain(alike);
  const topic = alike.find((refusal) => refusal.topic !== null)?.topic ?? null;
  const sentences = [
    cause,
    ...(last.detail === "" ? [] : [last.detail]),
    `This has affected ${counted(count, "request")} of ${clients.length === 1 ? "client" : "clients"} ${someOf(clients)}, ${when}.`,
  ];
  if (alike.every(({ stage }) => stage === "lookup"))
    sentences.push("A producer fails at this point, but the client may also be a consumer or a tool.");
  return {
    severity: "warning",
    code: "writes-refused",
    ...(topic !== null && { topic }),
    message: sentences.join(" "),
    fix,
    commands,
  };
}

export function ago(ms: number): string {
  return `${durationText(Math.max(1, Math.round(ms / 1000)) * 1000)} ago`;
}

interface Explanation {
  readonly cause: string;
  readonly fix: string;
  readonly commands?: readonly string[];
}

function explain(alike: Alike): Explanation {
  const [last] = alike;
  const { kind, topic, transactionalId } = last;
  const topicWord = operand(topic ?? "");
  const nameProblem = topic === null ? undefined : topicNameProblem(topic);
  if (nameProblem !== undefined)
    return {
      cause: `Topic ${JSON.stringify(topic)} is asked for, but cannot exist: ${nameProblem}.`,
      fix: "Correct the topic's name in the application.",
    };
  switch (kind) {
    case "too-large":
      return explainSize(last);
    case "not-authorized":
      return explainDenial(last);
    case "unknown-topic":
      return {
        cause: `Topic ${topic} does not exist, but is asked for.`,
        fix: "Correct the topic's name in the application, or create the topic:",
        commands: [`odradek topics create ${topicWord}`],
      };
    case "too-few-replicas":
      return {
        cause: `Writes to topic ${topic} are refused with NOT_ENOUGH_REPLICAS.`,
        fix:
          'Bring the missing replicas back: "odradek doctor" names the brokers that are down or full. Lowering the ' +
          "topic's min.insync.replicas lets writes through, at the risk of losing them.",
        commands: [`odradek topics describe --under-min-isr ${topicWord}`],
      };
    case "fenced": {
      const which = transactionalId === null ? "" : ` with transactional.id ${JSON.stringify(transactionalId)}`;
      return {
        cause: `A producer${which} was fenced ${counted(Math.max(1, fencingsOf(alike)), "time")}.`,
        fix:
          "Give each running instance its own transactional.id. If it has one, its transactions take longer than " +
          "its transaction.timeout.ms: shorten them, or raise that. A fenced producer must be closed and replaced.",
      };
    }
    case "throttled":
      return {
        cause: `Writes to topic ${topic} are throttled by a quota, so they are slow and may time out.`,
        fix: 'Send less, compress the records, or raise the quota with "odradek quotas set". This shows the quotas:',
        commands: ["odradek quotas list"],
      };
    default:
      return assertNever(kind);
  }
}

function explainSize({ stage, error, topic }: WriteRefusal): Explanation {
  if (stage === "frame")
    return {
      cause: "A broker closes connections because their requests are too large.",
      fix:
        "Lower the producer's max.request.size (message.max.bytes in librdkafka), send fewer records at a time, or " +
        "raise the brokers' socket.request.max.bytes.",
    };
  const setting = error === "RECORD_LIST_TOO_LARGE" ? "segment.bytes" : "max.message.bytes";
  return {
    cause: `Writes to topic ${topic} are refused because they are too large.`,
    fix: `Send smaller records, lower the producer's batch.size, or raise the topic's ${setting}:`,
    commands: [`odradek topics alter --set ${setting}=BYTES ${operand(topic ?? "")}`],
  };
}

function explainDenial({ error, stage, topic, transactionalId, principal }: WriteRefusal): Explanation {
  const isOfId = error === "TRANSACTIONAL_ID_AUTHORIZATION_FAILED";
  const id = transactionalId === null ? "its transactional.id" : `transactional.id ${JSON.stringify(transactionalId)}`;
  const ofTopic =
    error === "TOPIC_AUTHORIZATION_FAILED"
      ? `${stage === "lookup" ? "describe" : "write to"} topic ${topic}`
      : "write to any topic, so its idempotent producer cannot start";
  const cause = `${principal} is not authorized to ${isOfId ? `use ${id}` : ofTopic}.`;
  const names = [principal, ...(isOfId && transactionalId !== null ? [transactionalId] : [])];
  if (!names.every(namesOnlyItself))
    return {
      cause,
      fix:
        "Let the application use another user or transactional.id. No ACL is suggested, because " +
        `"${WILDCARD}" in an ACL stands for all names, and a very long name is not known in full.`,
    };
  const add = `odradek acls add --principal ${shellWord(principal)} --producer --topic ${shellWord(topic ?? "TOPIC")}`;
  return {
    cause,
    fix: "Let the application log in as the right user, or add an ACL:",
    commands: [isOfId ? `${add} --transactional-id ${shellWord(transactionalId ?? "ID")}` : add],
  };
}

/** Whether an ACL with this principal or id would apply to what the client named, and to nothing else. */
function namesOnlyItself(name: string): boolean {
  return name.length < KEPT_NAME_LENGTH && name.replace(/^User:/, "").trim() !== WILDCARD;
}
