/** Restores take these from here, because their planner may not import kafka/znodes. */
export {
  offsetIn,
  offsetPath,
  readZooKeeperOffsets,
  type ZooKeeperOffset,
  type ZooKeeperOffsets,
} from "../../kafka/znodes/consumer-offsets.ts";
