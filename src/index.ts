/** `import { startCluster } from "odradek"`: a real Kafka cluster for tests. */
export { startCluster } from "./run/local-cluster/kit/start.ts";
export type * from "./run/local-cluster/local-cluster.ts";
