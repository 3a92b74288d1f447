import { Condition } from "../../host/condition.ts";
import type { Host } from "../../host/host.ts";
import { Backoff, Sleeper } from "../../host/wait.ts";
import { assert } from "../../lib/assert.ts";
import { BUILD } from "../../lib/build.ts";
import { errorCode, OperationalError } from "../../lib/error.ts";
import type { Family } from "../../lib/metrics.ts";
import { TaskGroup } from "../../lib/async/task-group.ts";
import { formatEnsemble, parseEnsemble, voters, type Ensemble } from "../config/ensemble.ts";
import type { MemberConfig } from "../config/member-config.ts";
import { juteLimits } from "../jute/limits.ts";
import { counterOf, zxid, type Zxid } from "../protocol/ids.ts";
import { Elector, type Elected } from "../quorum/election/elector.ts";
import type { Vote } from "../quorum/election/notification.ts";
import { Probe } from "../quorum/election/probe.ts";
import { Seat } from "../quorum/election/seat.ts";
import { electionRank, type History } from "../quorum/zab/history.ts";
import { withMemberSecurity, type MemberSecurity } from "../security/member-security.ts";
import { QuorumNetwork, type Greeting, type QuorumSecurity } from "../security/quorum-network.ts";
import { EpochFiles } from "../store/epochs.ts";
import type { AdminView } from "./admin-commands.ts";
import { announceServing, NO_CLIENT_PORT } from "./client-port.ts";
import { DiskMonitor } from "./disk-monitor.ts";
import { LeaderTerm } from "./leader-term.ts";
import { LearnerTerm } from "./learner-term.ts";
import { MemberData } from "./member-data.ts";
import { Membership } from "./membership.ts";
import { memberFamilies } from "./metrics.ts";
import { QuorumMonitor } from "./quorum-monitor.ts";
import { readOnlyDuring } from "./read-only-mode.ts";
import type { ServerMode } from "./role.ts";
import { ClientServer } from "./server.ts";
import { SessionIds } from "./session-ids.ts";

/**
 * The backoff after a learner term that ended before serving; it doubles each time. Without it, a member that the
 * leader rejects would reconnect in a tight loop.
 */
const BACKOFF_MS = 20;
const BACKOFF_MS_MAX = 1000;

/** A member's mode, epochs and log position. */
export interface MemberStatus {
  /** Undefined while the member is not serving. */
  readonly mode: ServerMode | undefined;
  readonly acceptedEpoch: number;
  readonly currentEpoch: number;
  /** The last zxid applied to the tree, and the last zxid that this process has made durable. */
  readonly applied: Zxid;
  readonly durable: Zxid;
  /** The committed config. */
  readonly ensemble: Ensemble;
}

/**
 * A member of an ensemble. It loops: elect a leader, then lead or follow. Between terms it does not serve clients,
 * except in read-only mode. Sources: QuorumPeer, QuorumPeerMain.
 */
export class QuorumMember {
  readonly #host: Host;
  /** For leading and following: its network secures the quorum port. */
  readonly #quorumHost: Host;
  readonly #config: MemberConfig;
  readonly #membership: Membership;
  readonly #data: MemberData;
  readonly #history: History;
  readonly #server: ClientServer;
  readonly #elector: Elector;
  readonly #seat: Seat;
  readonly #monitor: QuorumMonitor;
  readonly #diskMonitor: DiskMonitor;
  readonly #noPort: Condition;
  readonly #sessionIds: SessionIds;
  readonly #tasks: TaskGroup;
  #term: LeaderTerm | LearnerTerm | undefined;
  #wantsSnapshot = false;
  /** The leader that a reconfig designated at the end of the last term. */
  #successor: number | undefined;
  /** From a failure as leader until this member follows or serves; see `Candidacy`. */
  #resignedAt: Zxid | undefined;
  /** In the current term. */
  #hasServed = false;
  readonly #backoff = new Backoff(BACKOFF_MS, BACKOFF_MS_MAX);
  readonly #sleeper: Sleeper;
  #closed = false;

  private constructor(
    host: Host,
    config: MemberConfig,
    data: MemberData,
    server: ClientServer,
    epochs: EpochFiles,
    membership: Membership,
    initialSecurity: QuorumSecurity | undefined,
  ) {
    const { self, current: ensemble, next } = membership;
    const security = initialSecurity && withMemberHosts(initialSecurity, membership);
    this.#host = host;
    this.#sleeper = new Sleeper(host.timers);
    this.#quorumHost = security === undefined ? host : { ...host, net: new QuorumNetwork(host, security) };
    this.#config = config;
    this.#membership = membership;
    this.#data = data;
    this.#history = { database: data.database, epochs };
    this.#server = server;
    const secured = security && ((greeting: Greeting) => new QuorumNetwork(host, security, greeting));
    const probe = new Probe({ host, secured });
    const seat = new Seat({
      host,
      disk: data.disk,
      directory: data.database.snapshotDirectory,
      membership,
      probe,
      clientPort: (config.clientAddress ?? config.secureClientAddress)?.port,
      readZnode: (path) => this.#syncedData(path),
    });
    this.#seat = seat;
    this.#elector = new Elector({
      host,
      id: self.id,
      self,
      ensemble,
      listenOnAllAddresses: config.quorumListenOnAllIPs,
      connectTimeoutMs: config.cnxTimeout,
      handshakeTimeoutMs: config.tickTime * config.syncLimit,
      bindTries: config.electionPortBindRetry,
      secured,
      intercepts: (from) => probe.intercept(from),
      isCutOff: () => this.#term instanceof LeaderTerm && this.#term.isCutOff,
      onLeaderLeft: () => this.#term instanceof LearnerTerm && this.#term.leaderLeft(),
      onConfig: (from, text) => seat.heard(from, text),
      onNewerConfig: membership.isDynamic ? (text) => this.#adoptConfig(text) : undefined,
    });
    this.#elector.reconfigure(ensemble, next);
    membership.onChange = () => {
      seat.forgetIfMoved();
      this.#elector.reconfigure(membership.current, membership.next, membership.self);
      server.reconfigure({ ensemble: membership.current, self: membership.self });
    };
    this.#monitor = new QuorumMonitor(host, { membership, silenceOf: (id) => this.#elector.silenceOf(id) });
    this.#diskMonitor = new DiskMonitor(host, data.database);
    server.problem = () =>
      this.#diskMonitor.problem ??
      this.#monitor.problem ??
      (this.#term instanceof LeaderTerm ? this.#term.problem : undefined);
    this.#noPort = new Condition(host, host.log, { lasting: true });
    this.#sessionIds = new SessionIds(self.id, host.clock.wallMs());
    this.#tasks = new TaskGroup((error) => host.fail(error));
  }

  /**
   * Resolves once the client port is open and the member takes part in elections; it serves clients once there is a
   * quorum. Rejects with the errors of `MemberData.open` and `EpochFiles.load`, and with bind errors such as
   * EADDRINUSE.
   */
  static async start(host: Host, config: MemberConfig): Promise<QuorumMember> {
    assert(config.mode === "quorum", "QuorumMember requires a quorum config");
    return withMemberSecurity(host, config, (security) => QuorumMember.#open(host, config, security));
  }

  static async #open(host: Host, config: MemberConfig, security: MemberSecurity): Promise<QuorumMember> {
    const server = new ClientServer(host, config, security);
    const data = await MemberData.open(host, config, server);
    let member: QuorumMember | undefined;
    try {
      const { snapshotDirectory, tree } = data.database;
      const epochs = await EpochFiles.load(data.disk, snapshotDirectory, tree.lastZxid);
      const membership = await Membership.open(host, config);
      member = new QuorumMember(host, config, data, server, epochs, membership, security.quorum);
      await member.#start();
      return member;
    } catch (error) {
      await (member ?? data).close();
      throw error;
    }
  }

  /** Undefined if no client port is configured. */
  get clientPort(): number | undefined {
    return this.#server.port;
  }

  get status(): MemberStatus {
    const { database, epochs } = this.#history;
    return {
      mode: this.#server.role?.mode,
      acceptedEpoch: epochs.accepted,
      currentEpoch: epochs.current,
      applied: database.tree.lastZxid,
      durable: database.lastDurable,
      ensemble: this.#membership.current,
    };
  }

  /** The member's metric families. */
  get families(): readonly Family[] {
    return memberFamilies(this.#server, this.#data.database);
  }

  /** What the AdminServer reports. */
  get adminView(): AdminView {
    return { server: this.#server, slowSyncs: this.#data.database.slowSyncs };
  }

  /** Why the member is not ready for clients; undefined if it is serving as part of a quorum. */
  get unready(): string | undefined {
    if ((this.#server.config.clientAddress ?? this.#config.secureClientAddress) === undefined) return NO_CLIENT_PORT;
    if (this.#server.role?.mode === "read-only") return "it has no quorum, and serves only read-only clients";
    return this.#server.role === undefined ? "it has no quorum, or is still syncing with the leader" : undefined;
  }

  /** All acknowledged transactions are durable. Sessions stay alive in the ensemble. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#monitor.close();
    this.#diskMonitor.close();
    this.#noPort.close();
    this.#term?.close();
    this.#sleeper.close();
    await Promise.all([this.#seat.close(), this.#elector.close()]);
    await this.#tasks.settled();
    await this.#server.close();
    await this.#data.close();
  }

  async #start(): Promise<void> {
    await this.#seat.load();
    await this.#membership.recoverFrom(this.#history.database.tree);
    this.#writeConfig();
    await this.#server.listen();
    await this.#elector.listen();
    this.#data.startMaintenance();
    this.#host.log.info("Started ensemble member", {
      id: this.#membership.self.id,
      members: this.#membership.current.members.map(({ id }) => id),
      port: this.#server.port,
      build: BUILD.build,
    });
    this.#tasks.run(() => this.#run());
  }

  async #run(): Promise<void> {
    while (!this.#closed) {
      this.#monitor.looking();
      try {
        await this.#serveOneTerm();
      } catch (error) {
        if (!this.#closed || errorCode(error) !== "ECANCELED") throw error;
      }
    }
  }

  async #serveOneTerm(): Promise<void> {
    const { state, vote } = await this.#chooseLeader();
    if (this.#membership.isDynamic) await this.#membership.settled();
    if (this.#closed) return;
    this.#monitor.elected(vote.leader);
    if (state === "leading") await this.#lead();
    else await this.#follow(vote);
    this.#term = undefined;
    if (this.#membership.isDynamic) await this.#membership.recoverFrom(this.#history.database.tree);
  }

  async #chooseLeader(): Promise<Elected> {
    const { database } = this.#history;
    const candidacy = { ...electionRank(this.#history), resignedAt: this.#resignedAt };
    const successor = this.#successor;
    this.#successor = undefined;
    if (successor !== undefined) return this.#elector.designate(successor, candidacy);
    const { stats } = this.#server;
    const { clock } = this.#host;
    const startMs = clock.monotonicMs();
    stats.elections += 1;
    this.#seat.beginElection();
    const elected = await readOnlyDuring(this.#elector.elect(candidacy), this.#server, database.tree, this.#sessionIds);
    stats.electionTimes.observe(clock.monotonicMs() - startMs);
    return elected;
  }

  /** A peer's notification carries a config that was committed while this member was away. */
  #adoptConfig(text: string): void {
    const ensemble = parseEnsemble(text);
    if (ensemble === undefined) return this.#host.log.warn("Ignoring an invalid config in an election notification");
    this.#seat.beforeAdopting(ensemble, () => {
      // The election may have ended during the probe, and the config then comes from the leader.
      if (this.#term !== undefined) return;
      const stored = this.#membership.change({ kind: "activateConfig", ensemble });
      this.#tasks.run(() => stored);
    });
  }

  async #lead(): Promise<void> {
    const membership = this.#membership;
    const { quorumListenOnAllIPs, snapshotSizeFactor, forceSnapshotSync, leaderMaxConcurrentSnapshots } = this.#config;
    const term = new LeaderTerm(this.#quorumHost, {
      server: this.#server,
      history: this.#history,
      leader: {
        ...this.#quorumOptions(),
        ensemble: membership.current,
        configs: membership.isDynamic ? membership : undefined,
        listenOnAllAddresses: quorumListenOnAllIPs,
        snapshotSizeFactor,
        forceSnapshotSync,
        maxConcurrentSnapshots: leaderMaxConcurrentSnapshots,
      },
      membership,
      standaloneEnabled: this.#config.standaloneEnabled,
      primary: { config: this.#config, shares: this.#shares, sessionIds: this.#sessionIds },
      established: (epoch) => this.#serving(epoch, "leader"),
      ended: () => this.#elector.endTerm(),
    });
    this.#term = term;
    const reason = await term.run();
    this.#successor = term.successor;
    this.#resignedAt ??= term.resignedAt;
    this.#host.log[this.#closed || term.successor !== undefined ? "info" : "warn"]("Stopped leading", { reason });
  }

  async #follow({ leader: leaderId, peerEpoch }: Vote): Promise<void> {
    const { globalOutstandingLimit } = this.#config;
    const { current: ensemble, isDynamic, members } = this.#membership;
    const leader = members.find(({ id }) => id === leaderId);
    if (leader === undefined) {
      this.#host.log.warn("Elected leader has no server.N entry in this member's config", { leader: leaderId });
      return;
    }
    const term = new LearnerTerm(this.#quorumHost, {
      server: this.#server,
      history: this.#history,
      learner: {
        ...this.#quorumOptions(),
        leader: { host: leader.host, port: leader.quorumPort },
        // A config that was never changed counts as version 0, or a leader without reconfig would refuse this member.
        configVersion: isDynamic && counterOf(zxid(ensemble.version)) === 0 ? 0 : ensemble.version,
        reconfig: isDynamic ? { configs: this.#membership, ensemble, leader: leaderId } : undefined,
        wantsSnapshot: this.#wantsSnapshot,
        leaderEpoch: peerEpoch,
      },
      outstandingMax: Math.floor(globalOutstandingLimit / this.#shares),
      sessionIds: this.#sessionIds,
      ended: () => this.#elector.endTerm(),
      upToDate: (epoch) => {
        this.#wantsSnapshot = false;
        this.#serving(epoch, term.mode);
      },
    });
    this.#term = term;
    this.#hasServed = false;
    this.#resignedAt = undefined;
    const { failure, reason, successor } = await term.run();
    const level = this.#closed || failure === "superseded" ? "info" : "warn";
    this.#host.log[level]("Stopped following the leader", { leader: leaderId, reason });
    this.#successor = successor;
    this.#monitor.stoppedFollowing(failure === "unreachable" ? reason : undefined);
    if (failure === "diverged") this.#wantsSnapshot = true;
    if (failure === "reconfigured") throw new OperationalError("ZK_RECONFIGURED", reason);
    if (!this.#hasServed) await this.#sleeper.sleep(this.#backoff.next());
  }

  #quorumOptions() {
    const { tickTime, initLimit, syncLimit, juteMaxbuffer, juteMaxbufferExtrasize } = this.#config;
    return {
      self: this.#membership.self,
      tickMs: tickTime,
      initLimit,
      syncLimit,
      limits: juteLimits(juteMaxbuffer, juteMaxbufferExtrasize),
    };
  }

  /** How many members share globalOutstandingLimit. Source: LeaderZooKeeperServer, FollowerZooKeeperServer. */
  get #shares(): number {
    return Math.max(1, voters(this.#membership.current).length - 1);
  }

  #serving(epoch: number, mode: string): void {
    this.#hasServed = true;
    this.#resignedAt = undefined;
    this.#backoff.reset();
    this.#elector.synced(epoch);
    this.#monitor.synced();
    this.#writeConfig();
    announceServing(this.#host.log, this.#noPort, this.#server.port, { mode, epoch });
    this.#seat.obeyOrder();
  }

  #syncedData(path: string): Buffer | null {
    const { tree } = this.#history.database;
    const node = this.#term !== undefined && this.#hasServed ? tree.find(path) : undefined;
    return node === undefined ? null : tree.dataOf(node);
  }

  /** Each member writes its own config to /zookeeper/config locally. Source: ZKDatabase.initConfigInZKDatabase. */
  #writeConfig(): void {
    const ensemble = this.#membership.current;
    this.#history.database.tree.setConfig(
      Buffer.from(formatEnsemble(ensemble)),
      zxid(ensemble.version),
      this.#host.clock.wallMs(),
    );
  }
}

/** A peer's certificate or principal may be for the host of any member, as of the time of its connection. */
function withMemberHosts(security: QuorumSecurity, membership: Membership): QuorumSecurity {
  return {
    ...security,
    get memberHosts() {
      return membership.members.map(({ host }) => host);
    },
  };
}
