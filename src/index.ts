/** `import { startCluster } from "odradek"`: a real Kafka cluster for tests. */
export { startCluster } from "./cluster/local-cluster.ts";
export type * from "./cluster/local-cluster.ts";
