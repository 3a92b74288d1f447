import { assert, AssertionFailure, must } from "../../../lib/assert.ts";
import { formatRanges, OPEN_END, type Damage, type Hole, type OffsetRange } from "../../log/files/damage.ts";
import type { Leadership } from "../partition.ts";
import { givenUpBy, settleFill } from "../repair/fill.ts";
import type { PeerState } from "../repair/peer.ts";
import { refetchOffset, type Wait, type Work } from "../repair/plan.ts";
import {
  RepairCore,
  type HandOver,
  type WorkResult,
  type RepairEffect,
  type RepairInput,
  type RepairTask,
} from "../repair/repair-core.ts";

type Args = Readonly<Record<string, string | undefined>>;

const SEGMENT = [{ from: 0, to: 50 }];
const WORK_RESULTS: Readonly<Record<string, WorkResult>> = {
  copy: { kind: "end", ranges: SEGMENT },
  "copy-that-needs-the-old-space": { kind: "delete", ranges: SEGMENT, freedBytes: 1000 },
  salvage: { kind: "salvage", survey: { damaged: [], holes: [], denseFrom: 0, endOffset: 0 } },
  "leader-cannot-supply": { kind: "wait", for: "leader" },
  "no-room": { kind: "wait", for: "room", bytes: 1000 },
};

/**
 * Runs the commands of repair/testdata on the real core, as broker 1. Unless a command says otherwise, the replicas are
 * 1, 2 and 3, epochs are 5, logs end at offset 100, and odradek.recovery.wait.ms is 30000. Ranges include both ends.
 *
 * These describe the world, and print nothing:
 *   begin [end=] [led-epoch=] [recovery-wait=] [compacted] [unclean] [min-isr=] [blank] [earlier-isr=]  a new repair, with all peers silent
 *   damage none | [corrupt] [unflushed] [in-doubt] [salvaged] [holes=40-49,90-end] [maybe-markers | maybe-empty] [known=]
 *   partition leader= isr= [epoch=] [replicas=] [adding=]
 *   peer ID silent | [end=] [last-epoch=] [damaged] [blank]
 *   elapse MS
 *   consent
 *
 * These are inputs. They print the effects, and then the state with its task:
 *   next, probed, applied, close
 *   round                                       next, and probed if the core probes
 *   worked NAME                                 see WORK_RESULTS
 *   filled [missing=] [continued] [failed=]     what the peers had in the first hole; prints what fill.ts decides
 *   refetch                                     a copy to a log with sound files; prints where it is cut
 *   room yes|no
 *   hand-over accepted|refused
 *   corrupt-read
 *   leader-and-isr
 */
export class RepairScript {
  #core = new RepairCore({ brokerId: 1, ledEpoch: -1, beganMs: 0 });
  #settings: Args = {};
  #nowMs = 0;
  #damage: Damage | undefined;
  #assignment: Leadership | undefined;
  #handOver: HandOver | undefined;
  #hasConsent = false;
  readonly #peers = new Map<number, Args>();

  run(line: string): string[] {
    const [command = "", ...words] = line.split(" ");
    const args: Args = Object.fromEntries(words.map((word) => word.split("=")));
    const [first = ""] = words;
    switch (command) {
      case "begin":
        this.#core = new RepairCore({ brokerId: 1, ledEpoch: Number(args["led-epoch"] ?? -1), beganMs: this.#nowMs });
        this.#settings = args;
        this.#hasConsent = false;
        this.#damage = this.#assignment = this.#handOver = undefined;
        this.#peers.clear();
        return [];
      case "damage":
        this.#damage = first === "none" ? undefined : parseDamage(args);
        return [];
      case "partition":
        this.#assignment = parseAssignment(args, (this.#assignment?.zkVersion ?? 0) + 1);
        return [];
      case "peer":
        if ("silent" in args) this.#peers.delete(Number(first));
        else this.#peers.set(Number(first), args);
        return [];
      case "elapse":
        this.#nowMs += Number(first);
        return [];
      case "consent":
        this.#hasConsent = true;
        return [];
      case "next":
      case "applied":
      case "close":
        return this.#step({ kind: command });
      case "probed":
        return this.#probed();
      case "round": {
        const output = this.#step({ kind: "next" });
        return this.#core.state.kind === "probing" ? this.#probed() : output;
      }
      case "worked":
        return this.#step({ kind: "worked", result: must(WORK_RESULTS[first], first) });
      case "filled":
        return this.#filled(args);
      case "refetch":
        return this.#refetch();
      case "room":
        return this.#step({ kind: "roomChecked", hasRoom: first === "yes" });
      case "hand-over":
        if (first === "refused") return this.#step({ kind: "handOverRefused" });
        return this.#step({ kind: "handOverAccepted", handOver: must(this.#handOver, "hand-over") });
      case "corrupt-read":
        return this.#step({ kind: "requested", change: { kind: "check", from: 0 } });
      case "leader-and-isr":
        return [`LeaderAndIsr: ${this.#core.onLeaderAndIsr(must(this.#assignment, "partition"))}`];
      default:
        throw new Error(`unknown command: ${line}`);
    }
  }

  #step(input: RepairInput): string[] {
    try {
      const inSyncMin = Number(this.#settings["min-isr"] ?? 1);
      const now = { nowMs: this.#nowMs, damage: this.#damage, assignment: this.#assignment, inSyncMin };
      const { effects, task } = this.#core.step(input, now);
      for (const effect of effects) if (effect.kind === "proposeIsr") this.#handOver = effect.handOver;
      const state = `[${this.#core.state.kind}]`;
      return [
        ...effects.map(formatEffect),
        task === undefined ? state : `${state} ${formatTask(task, this.#core.isThrottled(now))}`,
      ];
    } catch (error) {
      if (!(error instanceof AssertionFailure)) throw error;
      return [`assertion failed: ${error.message}`];
    }
  }

  #probed(): string[] {
    const settings = this.#settings;
    const offset = Number(settings["end"] ?? 100);
    const peers = Array.from(this.#peers, ([broker, args]): PeerState => ({
      broker,
      offset: Number(args["end"] ?? 100),
      epoch: Number(args["last-epoch"] ?? 5),
      leaderEpoch: "damaged" in args ? -1 : must(this.#assignment, "partition").leaderEpoch,
      isBlank: "blank" in args,
    }));
    const highWatermark = Math.min(offset, must(this.#damage, "damage").knownOffset);
    const isBlank = "blank" in settings;
    const result = {
      peers,
      atMs: this.#nowMs,
      self: { broker: 1, epoch: isBlank ? -1 : 5, offset, highWatermark, isBlank },
      earlierIsr: parseIds(settings["earlier-isr"]),
      isCompacted: "compacted" in settings,
      allowsUnclean: "unclean" in settings,
      recoveryWaitMs: Number(settings["recovery-wait"] ?? 30_000),
      hasConsent: this.#hasConsent,
      acceptsBlank: "unclean" in settings,
    };
    return this.#step({ kind: "probed", result });
  }

  #refetch(): string[] {
    const { state } = this.#core;
    assert(state.kind === "working" && state.work.kind === "copy", "no copy is running");
    const cutAt = refetchOffset(must(this.#damage, "damage"));
    this.#damage = undefined;
    return [formatCut(cutAt), ...this.#step({ kind: "worked", result: { kind: "repaired" } })];
  }

  #filled(args: Args): string[] {
    const { state } = this.#core;
    assert(state.kind === "working" && state.work.kind === "fill", "no fill is running");
    const damage = must(this.#damage, "damage");
    const hole = must(damage.holes[0], "hole");
    const gaps = parseRanges(args["missing"]).map((range) => ({ ...hole, ...range }));
    const filled = hole.to === OPEN_END ? [] : [{ hole, gaps, isContinued: "continued" in args }];
    const result = settleFill(filled, parseIds(args["failed"]), damage, state.work);
    if (result.kind === "wait") return this.#step({ kind: "worked", result });
    const output = [formatCut(result.cutAt)];
    if (result.undecided.length > 0) output.push(`transactions may have ended in ${formatRanges(result.undecided)}`);
    if (result.suspects.length > 0) output.push(`ask the silent replicas later for ${formatRanges(result.suspects)}`);
    const givenUp = state.work.leads ? givenUpBy(result, damage, state.work, "blank" in this.#settings) : undefined;
    if (givenUp !== undefined) output.push(`record a loss, whose end is ${givenUp.isEndLost ? "unknown" : "known"}`);
    const reports = state.work.leads ? this.#step({ kind: "lost", ranges: result.lost }).slice(0, -1) : [];
    return [...output, ...reports];
  }
}

function parseIds(text: string | undefined): number[] {
  return text?.split(",").map(Number) ?? [];
}

function parseRanges(text: string | undefined): OffsetRange[] {
  const pairs = text?.split(",").map((range) => range.split("-")) ?? [];
  return pairs.map(([from, last]) => ({ from: Number(from), to: last === "end" ? OPEN_END : Number(last) + 1 }));
}

function parseLost(args: Args): Hole["lost"] {
  if ("maybe-markers" in args) return "anything";
  return "maybe-empty" in args ? "unproven" : "records";
}

function parseDamage(args: Args): Damage {
  const lost = parseLost(args);
  return {
    isCorrupt: "corrupt" in args,
    isUnflushed: "unflushed" in args,
    ...("in-doubt" in args && { mayLackEnd: true }),
    isSalvaged: "salvaged" in args,
    holes: parseRanges(args["holes"]).map((range) => ({ ...range, lost })),
    knownOffset: Number(args["known"] ?? 100),
    from: 0,
    epochs: [],
    hasAllEpochs: true,
  };
}

function parseAssignment(args: Args, zkVersion: number): Leadership {
  return {
    leader: Number(args["leader"]),
    leaderEpoch: Number(args["epoch"] ?? 5),
    isr: parseIds(args["isr"]),
    replicas: parseIds(args["replicas"] ?? "1,2,3"),
    addingReplicas: parseIds(args["adding"]),
    zkVersion,
  };
}

function formatCut(offset: number | undefined): string {
  return offset === undefined ? "truncate nothing" : `truncate to ${offset}`;
}

function formatEffect(effect: RepairEffect): string {
  switch (effect.kind) {
    case "notifyController":
      return "notify the controller";
    case "proposeIsr":
      return `${effect.handOver.isEndLost ? "record a lost end, and " : ""}propose the ISR ${effect.proposal.isr.join()}`;
    case "reportMissing":
      return "error: all in-sync logs are missing";
    case "reportHandOver":
      return `warning: handing over to ${effect.broker}`;
    case "reportLoss":
      return `${effect.isUnflushedEnd ? "warning: going on without" : "error: lost"} ${formatRanges(effect.ranges)}`;
    case "reportRepaired":
      return `info: repaired after ${effect.cause}`;
  }
}

function formatTask(task: RepairTask, isThrottled: boolean): string {
  switch (task.kind) {
    case "probe":
      return task.leaderSuffices ? "ask the leader first" : "ask all replicas";
    case "checkRoom":
      return `look for ${task.bytes} bytes`;
    case "work":
      return formatWork(task.work) + (isThrottled ? ", throttled" : "");
    case "apply":
      return task.change.kind + (isThrottled ? ", throttled" : "");
    case "sleep":
      return formatWait(task.wait);
  }
}

function formatWork(work: Work): string {
  if (work.kind === "copy") return `copy from ${work.leader.broker}`;
  if (work.kind === "salvage") return "salvage";
  const sources = work.peers.map(({ broker }) => broker).join() || "nobody";
  return `fill from ${sources} to ${work.leads ? "lead" : "follow"}${work.mayLose ? ", may give up records" : ""}`;
}

function formatWait(wait: Wait): string {
  return wait.for === "replicas" ? `wait for replicas ${wait.brokers.join()}` : `wait for ${wait.for}`;
}
