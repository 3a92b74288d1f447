import type { SimNode } from "../src/host/sim/node.ts";
import { withTripwires } from "../src/host/sim/tripwires.ts";
import { World } from "../src/host/sim/world.ts";
import { must } from "../src/lib/assert.ts";
import { errorCode, toError } from "../src/lib/error.ts";
import { parseProperties } from "../src/lib/java/properties.ts";
import { loadMemberConfig } from "../src/zookeeper/config/load.ts";
import { readMemberConfig } from "../src/zookeeper/config/member-config.ts";
import { QuorumMember } from "../src/zookeeper/server/quorum-member.ts";
import type { RunOptions } from "./seed-runner.ts";
import { filesOfNode } from "./stored-files.ts";
import { partOf } from "./fault-plan.ts";
import { CLIENT_PORT, ClientTap } from "./zookeeper/client-tap.ts";
import { draw, FAULTS_UNTIL_MS, staleMsMax, type Draw } from "./zookeeper/draw.ts";
import { MemberFaultInjector, type FaultKind, type MemberFault, type FaultContext } from "./zookeeper/faults.ts";
import { Histories, type MemberDisk } from "./zookeeper/history.ts";
import { MemberInvariants } from "./zookeeper/invariants.ts";
import { LASTING_FAULTS } from "./zookeeper/lasting-faults.ts";
import { tapQuorum, type QuorumEvents, type SyncBegin, type SyncKind } from "./zookeeper/quorum-tap.ts";
import { ReadOnlyWork } from "./zookeeper/read-only-work.ts";
import { CONFIG_FILE, installConfig, QUORUM_PORTS, ReconfigWork } from "./zookeeper/reconfig-work.ts";
import { ZnodesWork, type ZnodesOutcome } from "./zookeeper/znodes-work.ts";

/**
 * The `ensemble` world: ZooKeeper members and clients on the simulated host. Faults are injected and then healed. The
 * ensemble must converge, serve requests and have kept all of ZooKeeper's guarantees.
 */

export interface Outcome extends ZnodesOutcome {
  readonly hash: string;
  readonly events: number;
  /** Simulated time. */
  readonly endedMs: number;
  readonly faults: Readonly<Record<string, number>>;
  readonly synchronizations: Readonly<Record<SyncKind, number>>;
  readonly convergedWithinMs: number;
  readonly readOnlySessions: number;
  /** Acknowledged ones. */
  readonly reconfigs: number;
}

const [QUORUM_PORT, OTHER_QUORUM_PORT] = QUORUM_PORTS;
const DATA_DIR = "/zookeeper";

export function runEnsemble(seed: string, options: RunOptions<FaultKind> = {}): Promise<Outcome> {
  return withTripwires(() => new Run(seed, draw(seed), options).all());
}

interface Member {
  readonly id: number;
  readonly node: SimNode;
  /** At the start. */
  readonly isVoter: boolean;
  process?: QuorumMember;
}

class Run {
  readonly #draw: Draw;
  readonly #plan: readonly MemberFault[];
  readonly #world: World;
  readonly #members: readonly Member[];
  readonly #tap: ClientTap;
  readonly #work: ZnodesWork;
  readonly #readOnlyWork: ReadOnlyWork;
  readonly #invariants: MemberInvariants;
  readonly #histories: Histories;
  readonly #synchronizations: Record<SyncKind, number> = { diff: 0, trunc: 0, snap: 0 };
  readonly #onSync: ((begin: SyncBegin) => void)[] = [];
  #leader: number | undefined;

  constructor(seed: string, drawn: Draw, options: RunOptions<FaultKind>) {
    const { print, onEvent } = options;
    this.#draw = drawn;
    this.#plan = partOf(drawn.plan, options);
    this.#world = new World({
      seed,
      ...drawn.world,
      onEvent,
      ...(print && { print }),
      expected: ({ node, reason }) => this.#isExpectedDiskFailure(node, reason),
    });
    this.#members = Array.from({ length: drawn.voters + drawn.observers }, (_, index) => ({
      id: index + 1,
      node: this.#world.addNode(`z${index + 1}`),
      isVoter: index < drawn.voters,
    }));
    this.#invariants = new MemberInvariants(drawn.voters);
    const logs = `${drawn.separateLogs ? "/logs" : DATA_DIR}/version-2`;
    this.#histories = new Histories(
      this.#members.map(({ id, node }): MemberDisk => ({
        id,
        files: filesOfNode(node),
        logs,
        snapshots: `${DATA_DIR}/version-2`,
      })),
    );
    const [tap, checkerNode] = [new ClientTap(this.#world), this.#world.addNode("judge")];
    this.#tap = tap;
    this.#readOnlyWork = new ReadOnlyWork(checkerNode.host, tap, this.#histories);
    this.#work = new ZnodesWork({
      world: this.#world,
      tap,
      histories: this.#histories,
      members: this.#members.map((member) => ({
        node: member.node,
        get isVoter() {
          const { members } = must(member.process, "member").status.ensemble;
          return members.find(({ id }) => id === member.id)?.role !== "observer";
        },
      })),
      checkerNode,
      draw: drawn,
    });
  }

  all(): Promise<Outcome> {
    return this.#work.expectLiveness(this.#all());
  }

  async #all(): Promise<Outcome> {
    const world = this.#world;
    const operator = this.#draw.reconfigs
      ? new ReconfigWork(this.#faultContext(), this.#tap, this.#draw.tickMs)
      : undefined;
    for (const member of this.#members) {
      if (operator !== undefined) installConfig(member.node, member.id, DATA_DIR, this.#configLines(member));
      this.#startMember(member);
    }
    operator?.start();
    this.#work.start();
    if (this.#draw.readOnlyMode) this.#readOnlyWork.start();
    const injector = new MemberFaultInjector(this.#faultContext());
    injector.begin(this.#plan);
    // By then even the longest fault that starts last has ended.
    await world.run({ untilMs: FAULTS_UNTIL_MS + 9000 });
    injector.heal();
    this.#onSync.length = 0;
    const healedMs = world.nowMs;
    await operator?.finish();
    await this.#work.converge();
    const convergedWithinMs = world.nowMs - healedMs;
    // A reconfig may have left too few voters to lose one.
    if (operator === undefined) await this.#checkProgressDuringFault();
    await this.#work.checkSessionExpiry();
    const reconfigs = operator?.check(this.#members.map(({ process }) => must(process, "member").status.ensemble)) ?? 0;
    const readOnlySessions = this.#readOnlyWork.check();
    const seen = await this.#work.finalChecks({
      restart: () => this.#restartAll(),
      staleMsMax: staleMsMax(this.#draw, this.#plan),
    });
    return {
      ...seen,
      hash: world.hash,
      events: world.events,
      endedMs: world.nowMs,
      faults: Object.fromEntries(injector.injected),
      synchronizations: this.#synchronizations,
      convergedWithinMs,
      readOnlySessions,
      reconfigs,
    };
  }

  async #checkProgressDuringFault(): Promise<void> {
    const world = this.#world;
    const { tickMs, syncLimit } = this.#draw;
    const dice = world.prng("lasting fault");
    const { leader } = this.#faultContext();
    // As with Apache's, an observer may first retry the old leader for some seconds.
    const members = this.#members.filter(({ isVoter }) => isVoter).map(({ node }) => node);
    const victim = dice.chance(2, 3) ? must(leader(), "leader") : dice.pick(members);
    const others = members.filter((node) => node !== victim);
    const [name, inject] = dice.pick(Object.entries(LASTING_FAULTS));
    victim.host.log.info("Injecting a lasting fault", { name });
    inject(world.net, victim, others);
    // The first of the others may be the one that is cut from the leader.
    await this.#work.expectWrites(others.slice(1), syncLimit * tickMs + 4000);
    await world.run({ forMs: syncLimit * tickMs + 1000 });
    await this.#work.expectWrites(others.slice(1), 4000);
    world.net.heal();
    victim.disk.thaw();
    await world.run({ forMs: 1000 });
    await this.#work.converge();
  }

  /** Whether a member's failure is expected, because its disk returned an injected I/O error. */
  #isExpectedDiskFailure(name: string, reason: Error): boolean {
    const node = this.#members.find((member) => member.node.name === name)?.node;
    return (
      node !== undefined &&
      node.disk.options.syncErrorsPerMillion > 0 &&
      [reason, reason.cause].some((error) => errorCode(error) === "EIO")
    );
  }

  #startMember(member: Member): void {
    const { id, node, isVoter } = member;
    const { host } = node;
    const events: QuorumEvents = {
      epoch: (leader) => (this.#leader = leader),
      sync: (begin) => {
        this.#synchronizations[begin.kind] += 1;
        if (begin.kind === "snap") this.#histories.snapshotSent(begin.leader, begin.learner, begin.zxid);
        for (const listener of this.#onSync.splice(0)) listener(begin);
      },
    };
    const tapped = tapQuorum(
      tapQuorum(host, { id, quorumPort: QUORUM_PORT }, events),
      { id, quorumPort: OTHER_QUORUM_PORT },
      events,
    );
    const main = parseProperties(this.#configLines(member).join("\n"), "zoo.cfg");
    const { reconfigs } = this.#draw;
    // The promise never settles if the process is killed during startup.
    (reconfigs
      ? loadMemberConfig(host.disk, CONFIG_FILE).then(({ config }) => QuorumMember.start(tapped, config))
      : QuorumMember.start(
          tapped,
          readMemberConfig({ main, origin: "zoo.cfg", myId: String(id), dynamic: undefined }).config,
        )
    )
      .then((started) => {
        member.process = started;
        this.#invariants.watch(node, started, isVoter || reconfigs);
        return this.#readOnlyWork.watch(node, started);
      })
      .catch((error: unknown) => host.fail(toError(error)));
  }

  /** With reconfig, an observer starts as a joining member does: only its own file lists it. */
  #configLines(self: Member): string[] {
    const { settings, readOnlyMode, separateLogs, reconfigs } = this.#draw;
    return [
      ...settings,
      `readonlymode.enabled=${readOnlyMode}`,
      ...(reconfigs ? ["reconfigEnabled=true", "skipACL=yes"] : []),
      `dataDir=${DATA_DIR}`,
      ...(separateLogs ? ["dataLogDir=/logs"] : []),
      `clientPort=${CLIENT_PORT}`,
      ...this.#members
        .filter((member) => !reconfigs || member.isVoter || member === self)
        .map(({ id, node, isVoter }) => `server.${id}=${node.name}:${QUORUM_PORT}:3888${isVoter ? "" : ":observer"}`),
    ];
  }

  #faultContext(): FaultContext {
    const member = (id: number): Member =>
      must(
        this.#members.find((one) => one.id === id),
        `member ${id}`,
      );
    return {
      world: this.#world,
      members: this.#members.map(({ node }) => node),
      clients: this.#work.clients,
      leader: () => (this.#leader === undefined ? undefined : member(this.#leader).node),
      restart: (node) => this.#restart(node),
      powerLoss: (node) => node.powerLoss(),
      onSync: (listener) => this.#onSync.push(listener),
      memberOf: (id) => member(id).node,
      burst: (dice, count) => this.#work.burst(dice, count),
    };
  }

  #restart(node: SimNode): void {
    const member = this.#members.find((one) => one.node === node);
    if (member === undefined) {
      this.#work.restart(node);
      return;
    }
    node.start();
    this.#startMember(member);
  }

  #restartAll(): void {
    const { lastStart } = this.#draw;
    if (lastStart === "none") return;
    for (const { node } of this.#members) {
      if (lastStart === "power") node.powerLoss();
      else node.kill();
    }
    for (const { node } of this.#members) this.#restart(node);
  }
}
