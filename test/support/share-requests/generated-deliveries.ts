import { AcknowledgeType, AcquireMode } from "../../../src/kafka/protocol/messages/share-fetch.ts";
import { Prng } from "../../../src/lib/prng.ts";
import { inclusiveRange, type Conversation } from "./conversation.ts";
import { BRIEFLY, NO_RECORDS, openQueue, type Acknowledgement, type Session } from "./session.ts";

const { gap, accept, release, reject, renew } = AcknowledgeType;
const STEPS = 120;

/** An unfinished record. The generator tracks these to aim its requests, and to know when to wait for records. */
interface Job {
  holder: Session | undefined;
  count: number;
}

/** Two members fetch, acknowledge and close at random, while records are produced and deleted. */
export async function generatedDeliveries(talk: Conversation, seed: number): Promise<void> {
  const random = new Prng(seed);
  const limit = random.pick([2, 3, 5]);
  const isolation = random.pick(["read_committed", "read_uncommitted"]);
  const hasTransactions = seed % 3 === 1;
  const hasDeletions = seed % 3 === 2;
  const { group, topic, a, b } = await openQueue(talk, {
    "share.delivery.count.limit": limit,
    "share.isolation.level": isolation,
  });
  const jobs = new Map<number, Job>();
  let logStart = 0;
  let logEnd = 0;
  /** Whether only whole batches of plain, undelivered records are waiting. Then one response is compared as it is. */
  let isPlain = true;

  const heldBy = (holder: Session | undefined) =>
    [...jobs].filter(([, job]) => job.holder === holder).map(([offset]) => offset);
  const waiting = () => heldBy(undefined).length;

  function append(count: number): void {
    for (let left = count; left > 0; left--) jobs.set(logEnd++, { holder: undefined, count: 0 });
  }

  function apply(offset: number, type: number | undefined): void {
    const job = jobs.get(offset);
    if (job === undefined || type === renew) return;
    job.holder = undefined;
    if (type === release && job.count < limit) isPlain = false;
    else jobs.delete(offset);
  }

  async function produce(): Promise<void> {
    const count = 1 + random.below(6);
    await topic.produce(count);
    append(count);
  }

  async function transact(): Promise<void> {
    const count = 1 + random.below(4);
    const committed = random.pick([true, false]);
    const end = await topic.beginTransaction(count);
    if (committed || isolation === "read_uncommitted") append(count);
    else logEnd += count;
    if (random.pick([true, false])) await produce();
    await end(committed);
    logEnd++;
    await produce();
    isPlain = false;
  }

  /** Like a client, it acknowledges markers as gaps. */
  async function receive(member: Session): Promise<string[]> {
    const markers = member.delivered.filter(({ hasRecord }) => !hasRecord);
    if (markers.length > 0) await member.acknowledge(markers.map(({ offset }) => [offset, offset, gap]));
    // Apache also delivers the deleted part of a batch; see the sequence deletedRecords.
    const records = member.delivered.filter(({ hasRecord, offset }) => hasRecord && offset >= logStart);
    for (const { offset, count } of records) jobs.set(offset, { holder: member, count });
    isPlain ||= waiting() === 0;
    return records.map(({ offset, count }) => `${offset} #${count}`);
  }

  /** Fetches until so many records have come, in whatever portions. */
  async function collect(member: Session, wanted: number, shareAcquireMode: number): Promise<void> {
    const received: string[] = [];
    const fetchMore = async () => {
      const response = await member.fetch({ ...BRIEFLY, shareAcquireMode, maxRecords: wanted - received.length });
      received.push(...(await receive(member)));
      return { response, received };
    };
    if (wanted > 0) await talk.until(`${wanted} records have come`, fetchMore, () => received.length >= wanted);
    talk.note(`${member.memberId} collects ${wanted} in mode ${shareAcquireMode}`, received.toSorted().join(", "));
  }

  async function fetch(member: Session): Promise<void> {
    const fields = {
      shareAcquireMode: random.below(2),
      maxRecords: random.pick([1, 2, 3, 5, 8, 500]),
      batchSize: random.pick([1, 3, 500]),
    };
    const hasRecordLimit = fields.shareAcquireMode === AcquireMode.recordLimit;
    if (!isPlain)
      return collect(
        member,
        Math.min(waiting(), hasRecordLimit ? fields.maxRecords : Infinity),
        fields.shareAcquireMode,
      );
    talk.note(
      `${member.memberId} fetches ${JSON.stringify(fields)}`,
      await member.fetch({ ...fields, ...(waiting() === 0 && BRIEFLY) }),
    );
    isPlain = !hasRecordLimit;
    await receive(member);
  }

  function chooseAcknowledgements(member: Session): Acknowledgement[] {
    const ranges: { first: number; last: number }[] = [];
    for (const offset of heldBy(member).filter(() => random.below(5) > 0)) {
      const previous = ranges.at(-1);
      if (previous?.last === offset - 1) previous.last = offset;
      else ranges.push({ first: offset, last: offset });
    }
    const type = () => random.pick([gap, accept, accept, release, release, release, reject, renew]);
    return ranges.map(({ first, last }) => [
      first,
      last,
      ...random.pick([[type()], inclusiveRange(first, last).map(type)]),
    ]);
  }

  async function send(member: Session, batches: readonly Acknowledgement[]): Promise<void> {
    const isRenewAck = batches.some((batch) => batch.slice(2).includes(renew));
    const inFetch = random.pick([true, false]);
    const response = inFetch
      ? member.fetch({ ...NO_RECORDS, isRenewAck }, batches)
      : member.acknowledge(batches, { isRenewAck });
    talk.note(
      `${member.memberId} sends ${JSON.stringify(batches)} in ${inFetch ? "ShareFetch" : "ShareAcknowledge"}`,
      await response,
    );
  }

  async function acknowledge(member: Session): Promise<void> {
    const batches = chooseAcknowledgements(member);
    if (batches.length === 0) return;
    const before = jobs.size;
    await send(member, batches);
    for (const [first, last, ...types] of batches)
      for (const offset of inclusiveRange(first, last)) apply(offset, types[offset - first] ?? types[0]);
    // A broker may skip markers and aborted records early or late, so their share of the lag is fixed only behind the last fetch.
    const isLagFixed = !hasTransactions || jobs.get(logEnd - 1)?.count !== 0;
    if (jobs.size < before && isLagFixed) talk.note("lag", await group.lag(topic));
  }

  /** Later steps show whether the good ranges beside the bad one took effect. */
  async function acknowledgeBadly(member: Session): Promise<void> {
    const good = chooseAcknowledgements(member);
    if (good.length === 0) return;
    const others = heldBy(member === a ? b : a).slice(0, 3);
    const bad = random.pick<Acknowledgement>([
      [logEnd, logEnd + 3, accept],
      [logEnd, logEnd, 9],
      [logEnd + 1, logEnd, accept],
      ...others.map((offset) => [offset, offset, accept] as const),
    ]);
    await send(
      member,
      [...good, bad].toSorted(([left], [right]) => left - right),
    );
  }

  async function skipEpoch(member: Session): Promise<void> {
    talk.note(
      `${member.memberId} skips an epoch`,
      await member.fetch({ shareSessionEpoch: member.epoch + 1 }, chooseAcknowledgements(member)),
    );
  }

  /** Apache releases the records after it has responded, so the other member waits for them. */
  async function close(member: Session): Promise<void> {
    const held = heldBy(member);
    const isObservable = held.some((offset) => jobs.get(offset)?.count !== limit);
    if (!isObservable) return;
    talk.note(`${member.memberId} closes`, await member.close());
    for (const offset of held) apply(offset, release);
    await collect(member === a ? b : a, waiting(), AcquireMode.batchOptimized);
  }

  /** Apache notices a deletion only when a fetch runs into it, so this deletes a waiting record and fetches. */
  async function deleteRecords(member: Session): Promise<void> {
    if (waiting() === 0) return;
    logStart = random.pick(heldBy(undefined)) + 1;
    await produce();
    await topic.deleteBefore(logStart);
    for (const offset of jobs.keys()) if (offset < logStart) jobs.delete(offset);
    await collect(member, waiting(), AcquireMode.batchOptimized);
  }

  const usual = [produce, fetch, acknowledge];
  const steps = [...usual, ...usual, ...usual, ...usual, acknowledgeBadly, skipEpoch, close];
  if (hasTransactions) steps.push(transact);
  if (hasDeletions) steps.push(deleteRecords);
  for (let step = 0; step < STEPS; step++) await random.pick(steps)(random.pick([a, b]));
  await collect(a, waiting(), AcquireMode.batchOptimized);
  talk.note("fetch at the end", await a.fetch(BRIEFLY));
}
