/** `import { startCluster } from "odradek"`: a real Kafka cluster for tests. */
export { startCluster } from "./cluster/kit/start.ts";
export type * from "./cluster/local-cluster.ts";
