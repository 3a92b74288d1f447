import { decodeJson, encodeJson } from "./json.ts";
import { paths } from "./paths.ts";

/**
 * The data of /brokers/ids: the registrations that a controller has acted on. Apache Kafka neither reads nor writes it.
 * See controller/restarts.ts.
 */
export interface HandledBrokers {
  /** Of the controller that wrote it. It says nothing about partition states from later controllers. */
  readonly controllerEpoch: number;
  /** Broker epochs, by broker id. */
  readonly epochs: ReadonlyMap<number, number>;
}

export function encodeHandledBrokers({ controllerEpoch, epochs }: HandledBrokers): Buffer {
  return encodeJson({
    version: 1,
    controller_epoch: controllerEpoch,
    broker_epochs: Object.fromEntries(Array.from(epochs, ([id, epoch]) => [id, String(epoch)])),
  });
}

/** Returns undefined if the znode has no data. Throws ERR_ZNODE. */
export function decodeHandledBrokers(data: Buffer | null): HandledBrokers | undefined {
  if (data === null || data.length === 0) return undefined;
  const json = decodeJson(paths.brokerIds, data);
  const epochs = json.object("broker_epochs");
  return {
    controllerEpoch: json.int("controller_epoch"),
    epochs: new Map(epochs.keys().map((id) => [Number(id), Number(epochs.text(id))])),
  };
}
