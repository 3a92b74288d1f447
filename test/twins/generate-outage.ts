import { Prng } from "../../src/lib/prng.ts";
import type { History, Layout, Step, Stream, Topic } from "./history.ts";

/** A cluster is slow to start and a topic is cheap, so one fault meets many placements and settings. */
const STREAMS = 14;

interface Scene extends Layout {
  readonly random: Prng;
  readonly streams: readonly Stream[];
}

interface Fault {
  readonly steps: Step[];
  /** The streams whose leader dies. */
  readonly orphaned?: Stream[];
}

/** One lasting fault, under producers that keep writing. */
export function generateOutage(seed: number): History {
  const random = new Prng(seed);
  const fault = random.pick([cutLink, cutLink, fill, blackout, crash, stopZooKeeper]);
  const servers = Array.from({ length: random.between(3, 5) }, (_, at) => at + 1);
  // Apache's broker exits when its only directory is full, which is a crash.
  const directories = random.between(fault === fill ? 2 : 1, 3);
  const layout = { servers, directories, controller: random.pick(servers) };
  const streams = Array.from({ length: STREAMS }, (_, at) => drawStream(random, layout, `t${at}`));
  const { steps, orphaned = [] } = fault({ ...layout, random, streams });
  return {
    layout,
    steps: [
      ...streams.map((stream): Step => ({ kind: "place", ...stream })),
      { kind: "startWriters" },
      ...steps,
      { kind: "settle" },
      { kind: "audit", orphaned: topicsOf(orphaned) },
    ],
  };
}

/** Pauses of a leader that are shorter than both engines' sessions, between them, and longer than both. */
export function generatePauses(seed: number): History {
  const random = new Prng(seed);
  const servers = [1, 2, 3];
  const layout: Layout = { servers, directories: 1, controller: random.pick(servers), hasDefaultTimeouts: true };
  const drawn = Array.from({ length: STREAMS - 1 }, (_, at) => drawStream(random, layout, `t${at}`));
  const topic = "paused";
  const paused: Stream = {
    topic,
    replicas: random.shuffle([...servers]),
    directories: [0, 0, 0],
    minIsr: 1,
    acks: "1",
  };
  const lengths = [random.between(3, 6), random.between(7, 17), random.between(18, 25)];
  return {
    layout,
    steps: [
      ...[paused, ...drawn].map((stream): Step => ({ kind: "place", ...stream })),
      { kind: "startWriters" },
      ...lengths.flatMap((seconds): Step[] => [{ kind: "pauseLeader", topic, seconds }, { kind: "settle" }]),
      { kind: "audit", orphaned: [] },
    ],
  };
}

function drawStream(random: Prng, { servers, directories }: Layout, topic: Topic): Stream {
  const replicas = random.shuffle([...servers]).slice(0, random.pick([1, 2, 2, 2, 3, 3, 3]));
  return {
    topic,
    replicas,
    directories: replicas.map(() => random.below(directories)),
    minIsr: random.between(1, replicas.length),
    acks: random.pick(["1", "all"]),
  };
}

function cutLink({ random, servers, streams }: Scene): Fault {
  const one = random.pick(servers);
  const other = random.pick(servers.filter((server) => server !== one));
  return { steps: [{ kind: "cutLink", ends: [one, other] }, probe(streams), { kind: "heal" }] };
}

function fill({ random, servers, streams }: Scene): Fault {
  const full = someOf(random, servers);
  return { steps: [{ kind: "fill", servers: full }, probe(streams), { kind: "heal" }] };
}

function crash({ random, servers, streams }: Scene): Fault {
  const dead = random.pick(servers);
  return {
    steps: [{ kind: "stop", servers: [dead], signal: "SIGKILL" }, probe(streams), { kind: "start", servers: [dead] }],
    orphaned: streams.filter(({ replicas }) => replicas[0] === dead),
  };
}

function stopZooKeeper({ streams }: Scene): Fault {
  return { steps: [{ kind: "stopZooKeeper" }, probe(streams), { kind: "heal" }] };
}

/** The servers return one by one, so both engines get the same controller. The last is late. */
function blackout({ random, servers, streams }: Scene): Fault {
  const flushed = someOf(random, servers);
  const order = random.shuffle([...servers]);
  const starts = order.map((server): Step => ({ kind: "start", servers: [server] }));
  const areMostOf = (some: number[], { replicas }: Stream): boolean =>
    2 * replicas.filter((server) => some.includes(server)).length > replicas.length;
  const firstComplete = ({ replicas }: Stream): number => {
    const at = order.findIndex((server) => replicas.includes(server) && flushed.includes(server));
    return at < 0 ? order.length : at;
  };
  // Replicas that have lost records wait until more than half are back, and may then go on without those records.
  const exposed = streams.filter((stream) => areMostOf(order.slice(0, firstComplete(stream)), stream));
  const early = order.slice(0, -1);
  const needNoWait = streams.filter((stream) => areMostOf(early, stream) || firstComplete(stream) < early.length);
  return {
    steps: [
      { kind: "blackout", flushed, exposed: topicsOf(exposed) },
      ...starts.toSpliced(-1, 0, { kind: "resumeWriters" }, probe(needNoWait)),
    ],
  };
}

/** At least one, and not all. */
function someOf(random: Prng, servers: readonly number[]): number[] {
  return random.shuffle([...servers]).slice(0, random.between(1, servers.length - 1));
}

function probe(streams: readonly Stream[]): Step {
  return { kind: "probe", topics: topicsOf(streams) };
}

function topicsOf(streams: readonly Stream[]): Topic[] {
  return streams.map(({ topic }) => topic);
}
