import { must } from "../../lib/assert.ts";
import { decodeBrokerRegistration, type BrokerRegistration } from "./broker.ts";
import { encodeJson } from "./json.ts";
import { incarnationOfPath, paths } from "./paths.ts";
import {
  create,
  exists,
  expectCode,
  getData,
  listChildren,
  remove,
  sendAll,
  sendOne,
  setData,
  ZkCode,
  type Step,
  type ZkCheck,
  type ZkRequest,
  type ZkStat,
  type ZkWrite,
} from "./requests.ts";

/**
 * The probe znodes of fast failover (docs/internals/failover.md). A broker that takes part owns one ephemeral znode for
 * its current registration. Another broker writes to it as a liveness probe, and the owner clears it.
 */

/** One registration of a broker. */
export interface Incarnation {
  readonly id: number;
  /** The broker epoch: the czxid of the registration. */
  readonly epoch: number;
}

export interface ProbedBroker extends BrokerRegistration, Incarnation {}

const probePath = ({ id, epoch }: Incarnation): string => paths.probe(id, epoch);

export function* createProbe(broker: Incarnation): Step<void> {
  const request = create(probePath(broker), null, "ephemeral");
  expectCode(request, yield* sendOne(request), ZkCode.NODE_EXISTS);
}

export function* removeProbe(broker: Incarnation): Step<void> {
  const request = remove(probePath(broker));
  expectCode(request, yield* sendOne(request), ZkCode.NO_NODE);
}

/** Watches the broker's own probe znode, and clears it if another broker has written to it. */
export function* answerProbe(broker: Incarnation): Step<void> {
  const read = getData(probePath(broker), true);
  const { data } = expectCode(read, yield* sendOne(read), ZkCode.NO_NODE);
  if (!isPending(data)) return;
  const answer = setData(probePath(broker), null);
  expectCode(answer, yield* sendOne(answer), ZkCode.NO_NODE);
}

/** Reads and watches the registrations that have a znode of this kind, and the list of them. */
export function* readBrokersWith(kind: "probe" | "health"): Step<ProbedBroker[]> {
  const names = yield* listChildren(paths.brokers, true);
  const listed = names.flatMap((name) => incarnationOfPath(kind, `${paths.brokers}/${name}`) ?? []);
  const replies = yield* sendAll(listed.map(({ id }) => getData(paths.broker(id), true)));
  return listed.flatMap(({ id, epoch }, index) => {
    const { data, stat } = must(replies[index], "reply");
    return stat?.czxid === epoch ? [{ ...decodeBrokerRegistration(id, data), epoch }] : [];
  });
}

/**
 * Asks whether the broker is alive. Returns the version that its probe znode keeps until it answers, or undefined if
 * the znode is gone. An unanswered probe is shared, because a second one would look like an answer to the first.
 */
export function* sendLivenessProbe(broker: Incarnation, from: number): Step<number | undefined> {
  for (;;) {
    const read = getData(probePath(broker));
    const { data, stat } = expectCode(read, yield* sendOne(read), ZkCode.NO_NODE);
    if (stat === undefined || isPending(data)) return stat?.version;
    const write = setData(probePath(broker), encodeJson({ version: 1, from }), stat.version);
    const written = expectCode(write, yield* sendOne(write), ZkCode.NO_NODE, ZkCode.BAD_VERSION);
    if (written.code !== ZkCode.BAD_VERSION) return written.stat?.version;
  }
}

/**
 * Deletes the ephemeral znodes of a broker that has not answered a probe, as the end of its session would. Returns
 * false, and deletes nothing, if it has answered or any of them has changed.
 *
 * A znode's version does not tell it from a successor at the same path, so two other znodes guard the transaction. The
 * probe znode is deleted before its registration is replaced, and every new /controller changes /controller_epoch.
 */
export function* removeSilentBroker(broker: Incarnation, probeVersion: number): Step<boolean> {
  const registration = yield* statOf(paths.broker(broker.id));
  if (registration?.czxid !== broker.epoch) return false;
  const controllerEpoch = yield* statOf(paths.controllerEpoch);
  const controller = yield* statOf(paths.controller);
  const ops: (ZkWrite | ZkCheck)[] = [remove(probePath(broker), probeVersion), remove(paths.broker(broker.id))];
  if (controllerEpoch !== undefined && controller?.ephemeralOwner === registration.ephemeralOwner)
    ops.push({ op: "check", path: paths.controllerEpoch, version: controllerEpoch.version }, remove(paths.controller));
  const multi: ZkRequest = { op: "multi", ops };
  return expectCode(multi, yield* sendOne(multi), ZkCode.NO_NODE, ZkCode.BAD_VERSION).code === ZkCode.OK;
}

function* statOf(path: string): Step<ZkStat | undefined> {
  const request = exists(path);
  return expectCode(request, yield* sendOne(request), ZkCode.NO_NODE).stat;
}

function isPending(data: Buffer | null): boolean {
  return data !== null && data.length > 0;
}
