import { storeTopicIds } from "../../../kafka/znodes/topic-id.ts";
import { ZooKeeperSession } from "../../../kafka/znodes/zookeeper-session.ts";
import { isOperational, toError } from "../../../lib/error.ts";
import { withEnsemble } from "../security/znodes.ts";
import type { Reach } from "../survey/reach.ts";

/** Returns a line on how it went. New ids lose nothing, so a failure must not prolong the outage. */
export async function keepTopicIds(reach: Reach): Promise<string> {
  try {
    const count = await withEnsemble(reach, (client) => new ZooKeeperSession(client).run(storeTopicIds()));
    return `${count} stored`;
  } catch (error) {
    if (!isOperational(error)) throw error;
    return `failed, so Apache Kafka gives these topics new ids: ${toError(error).message}`;
  }
}
