import { append, type Assignment, type TopicKey } from "./assignment.ts";

export interface AssignableTopic {
  readonly key: TopicKey;
  readonly partitions: number;
}

/** A member as an assignor sees it. */
export interface Assignee {
  readonly id: string;
  readonly instanceId: string | null;
  /** Members with the same subscription share this list, and all lists share a topic's object. */
  readonly topics: readonly AssignableTopic[];
  readonly previous: Assignment;
}

/** Returns each member's assignment, in the order of `members`. */
export type Assignor = (members: readonly Assignee[]) => Assignment[];

/** Topics that have the same subscribers. */
export interface Pool {
  readonly topics: readonly AssignableTopic[];
  /** Indexes into the list of members. */
  readonly subscribers: readonly number[];
}

/** A set of subscriptions, as a chain. */
interface Audience {
  readonly members: readonly number[];
  readonly rest: Audience | undefined;
}

/** Takes time in proportion to the distinct subscriptions, so a group whose members agree is one pool at little cost. */
export function poolsOf(members: readonly Assignee[]): Pool[] {
  const bySubscription = new Map<readonly AssignableTopic[], number[]>();
  for (const [index, { topics }] of members.entries()) append(bySubscription, topics, index);
  const audiences = new Map<AssignableTopic, Audience>();
  for (const [topics, indexes] of bySubscription) {
    const extended = new Map<Audience | undefined, Audience>();
    for (const topic of topics) {
      const rest = audiences.get(topic);
      const audience = extended.get(rest) ?? { members: indexes, rest };
      extended.set(rest, audience);
      audiences.set(topic, audience);
    }
  }
  const byAudience = new Map<Audience, AssignableTopic[]>();
  for (const [topic, audience] of audiences) append(byAudience, audience, topic);
  return Array.from(byAudience, ([audience, topics]) => {
    const subscribers: number[] = [];
    for (let link: Audience | undefined = audience; link !== undefined; link = link.rest)
      for (const index of link.members) subscribers.push(index);
    return { topics, subscribers };
  });
}
