import type { KafkaClient } from "../../kafka/client/kafka-client.ts";
import { describeScramUsers } from "../../kafka/client/admin/scram-users.ts";
import { desanitizeName } from "../../kafka/znodes/names.ts";

/** The names with which the SCRAM users log in. */
export async function readUserNames(client: KafkaClient): Promise<string[]> {
  const listed = (await describeScramUsers(client)).map(({ user }) => user);
  return loginNames(listed, async (name) => (await describeScramUsers(client, name)).length > 0);
}

/** Apache Kafka 2.7.1 lists the names of the znodes, such as app%40corp for app@corp, but finds a user only by its own name. */
export async function loginNames(listed: string[], exists: (name: string) => Promise<boolean>): Promise<string[]> {
  // The longest encoded name can't be another user's own name, because that user would be listed with a longer one.
  const [longest] = listed.filter((name) => name.includes("%")).toSorted((a, b) => b.length - a.length);
  const areEncoded = longest !== undefined && !(await exists(longest));
  return areEncoded ? listed.map(desanitizeName) : listed;
}
