import { decodeConfig, encodeConfig, encodeConfigChange, type ConfigEntity } from "../../../kafka/znodes/config.ts";
import { paths } from "../../../kafka/znodes/paths.ts";
import {
  create,
  expectCode,
  getData,
  sendOne,
  setData,
  ZkCode,
  type Step,
  type ZkRequest,
} from "../../../kafka/znodes/requests.ts";

/**
 * Replaces the `isReplaced` keys of a config with `values`. Unlike in `changeConfig`, the notification is in the same
 * transaction. After a kill between the two, the next run would find nothing to do, and the brokers would never learn of it.
 */
export function* replaceConfigKeys(
  entity: ConfigEntity,
  isReplaced: (key: string) => boolean,
  values: Readonly<Record<string, string>>,
): Step<void> {
  const path = paths.config(entity.type, entity.name);
  for (;;) {
    const { data, stat } = expectCode(getData(path), yield* sendOne(getData(path)), ZkCode.NO_NODE);
    const kept = [...decodeConfig(path, data)].filter(([key]) => !isReplaced(key));
    const config = encodeConfig(new Map([...kept, ...Object.entries(values)]));
    const write = stat === undefined ? create(path, config) : setData(path, config, stat.version);
    const notify = create(paths.newConfigChange, encodeConfigChange(entity), "persistentSequential");
    const both: ZkRequest = { op: "multi", ops: [write, notify] };
    if (expectCode(both, yield* sendOne(both), ZkCode.BAD_VERSION, ZkCode.NODE_EXISTS).code === ZkCode.OK) return;
  }
}
