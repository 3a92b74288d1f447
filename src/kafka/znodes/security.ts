import type { ZooKeeperClientOptions } from "../../zookeeper/client/client.ts";
import { CREATOR_ACL, OPEN_ACL, READABLE_CREATOR_ACL } from "../../zookeeper/client/operations.ts";

/** They hold SCRAM credentials, encoded passwords and delegation tokens. */
const SENSITIVE_PATHS = ["/config/users", "/config/brokers", "/delegation_token/tokens"];

/** The ACLs of Kafka's znodes under zookeeper.set.acl. Source: ZkData.defaultAcls. */
export const secureAcl: NonNullable<ZooKeeperClientOptions["aclFor"]> = (path) => {
  // Consumers older than Kafka 0.9 write there themselves.
  if (path === "/consumers") return OPEN_ACL;
  return SENSITIVE_PATHS.some((sensitive) => path.startsWith(sensitive)) ? CREATOR_ACL : READABLE_CREATOR_ACL;
};
