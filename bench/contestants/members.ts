import { fourLetterWord } from "../../test/support/apache/apache-zookeeper.ts";

/** The mode of each `host:port` (leader, follower or standalone); undefined for one that is not serving. */
export async function modes(members: readonly string[]): Promise<(string | undefined)[]> {
  const answers = await Promise.all(members.map((member) => fourLetterWord(Number(member.split(":")[1]), "srvr")));
  return answers.map((answer) => /^Mode: (\w+)/m.exec(answer)?.[1]);
}
