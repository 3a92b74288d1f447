export { offsetPath, readZooKeeperOffsets, type ZooKeeperOffsets } from "../../kafka/znodes/consumer-offsets.ts";
