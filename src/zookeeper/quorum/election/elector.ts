import { Alarm } from "../../../host/alarm.ts";
import type { Host } from "../../../host/host.ts";
import type { Address } from "../../../lib/network/address.ts";
import { assert, must } from "../../../lib/assert.ts";
import { OperationalError } from "../../../lib/error.ts";
import { TaskGroup } from "../../../lib/async/task-group.ts";
import { formatEnsemble, type Ensemble, type Member } from "../../config/ensemble.ts";
import { Connections, type ConnectionsOptions } from "./connections.ts";
import { Election, type Candidacy, type DecidedState } from "./election.ts";
import { electorateOf, type Electorate } from "./electorate.ts";
import { decodeNotification, encodeNotification, type PeerState, type Vote } from "./notification.ts";

export interface ElectorOptions {
  readonly host: Pick<Host, "clock" | "net" | "timers" | "log" | "fail">;
  readonly id: number;
  /** Defaults to the member of `ensemble` with that id. */
  readonly self?: Member;
  readonly ensemble: Ensemble;
  /** The config key quorumListenOnAllIPs. */
  readonly listenOnAllAddresses: boolean;
  /** The config key cnxTimeout. */
  readonly connectTimeoutMs: number;
  /** tickTime × syncLimit. */
  readonly handshakeTimeoutMs: number;
  /** The config key electionPortBindRetry. */
  readonly bindTries: number;
  readonly secured?: ConnectionsOptions["secured"];
  /** Called during an election when a peer sends a config with a higher version, as text for `parseEnsemble`. */
  readonly onNewerConfig?: ((text: string) => void) | undefined;
  /** Called with the config in each notification from a member. */
  readonly onConfig?: (from: number, text: string) => void;
  /** Whether a message is from this member's own probe, and so gets no response. */
  readonly intercepts?: (from: number) => boolean;
  /** Called between elections, when the elected leader is looking for a leader itself. */
  readonly onLeaderLeft?: () => void;
  /** Whether this member leads, but no longer hears from a quorum. */
  readonly isCutOff?: () => boolean;
}

export interface Elected {
  /** This member's new state. */
  readonly state: DecidedState;
  readonly vote: Vote;
}

interface Looking {
  readonly candidacy: Candidacy;
  resolve(elected: Elected): void;
  reject(error: Error): void;
}

/**
 * Drives leader election for the lifetime of a member. `elect` runs one election; between elections, LOOKING peers are
 * sent the last result. Source: server/quorum/FastLeaderElection.java.
 */
export class Elector {
  readonly #options: ElectorOptions;
  readonly #election: Election;
  readonly #tasks: TaskGroup;
  #connections: Connections;
  #self: Member;
  #ensemble: Ensemble;
  #electorate: Electorate;
  #addresses: ReadonlyMap<number, Address>;
  #nextAddresses: ReadonlyMap<number, Address> | undefined;
  #config: Buffer;
  readonly #alarm: Alarm;
  /** The members that have sent a notification since the election began. */
  readonly #heard = new Set<number>();
  #looking: Looking | undefined;
  #closed = false;

  constructor(options: ElectorOptions) {
    this.#options = options;
    const { host, id, ensemble } = options;
    this.#self =
      options.self ??
      must(
        ensemble.members.find((member) => member.id === id),
        `member ${id} of the ensemble`,
      );
    this.#ensemble = ensemble;
    this.#addresses = addressesOf(ensemble);
    this.#config = Buffer.from(formatEnsemble(ensemble));
    this.#alarm = new Alarm(host, () => {
      this.#election.timer(host.clock.monotonicMs(), this.#connections.delivered);
      this.#perform();
    });
    this.#tasks = new TaskGroup((error) => host.fail(error));
    this.#electorate = electorateOf(ensemble);
    this.#election = new Election({ id, role: this.#self.role, electorate: this.#electorate });
    this.#connections = this.#newConnections(options.bindTries);
  }

  get state(): PeerState {
    return this.#election.state;
  }

  get round(): number {
    return this.#election.round;
  }

  /** Why this election has not heard from a member. A connection stays open when the network drops its packets. */
  silenceOf(id: number): string | undefined {
    return (
      this.#connections.failureOf(id) ??
      (this.#heard.has(id) ? undefined : "no response in this election; it is stalled, or the network is cut")
    );
  }

  /** The result of the last election. `synced` updates its peer epoch. */
  get vote(): Vote | undefined {
    return this.#election.vote;
  }

  /** Binds the election port. Rejects with EADDRINUSE, EADDRNOTAVAIL, … after `bindTries` failed attempts. */
  listen(): Promise<void> {
    return this.#connections.listen();
  }

  /** Runs an election, with no timeout. Rejects with ECANCELED on close. */
  elect(candidacy: Candidacy): Promise<Elected> {
    assert(this.#looking === undefined, "one election at a time");
    if (this.#closed) return Promise.reject(closedError());
    return new Promise((resolve, reject) => {
      this.#looking = { candidacy, resolve, reject };
      this.#heard.clear();
      this.#begin(candidacy);
    });
  }

  /** Records that this member and its leader have synced in the leader's new epoch. */
  synced(epoch: number): void {
    this.#election.synced(epoch);
  }

  /** Until the next election, peers are no longer told of the last result. */
  endTerm(): void {
    this.#election.endTerm();
  }

  /** Skips the election, because a reconfiguration has designated the leader. */
  designate(leader: number, candidacy: Candidacy): Elected {
    assert(this.#looking === undefined, "a leader is designated between elections");
    this.#election.designate(leader, candidacy);
    const [effect] = this.#election.effects;
    assert(effect?.kind === "decided", "a designated leader is decided at once");
    this.#options.host.log.info("Leader designated by a reconfig", { state: effect.state, leader });
    return effect;
  }

  /**
   * Sets the committed config, any proposed one (`next`), and this member's own role and address. An election in
   * progress starts a new round.
   */
  reconfigure(ensemble: Ensemble, next?: Ensemble, self = this.#self): void {
    const moved = self.host !== this.#self.host || self.electionPort !== this.#self.electionPort;
    this.#self = self;
    this.#ensemble = ensemble;
    this.#nextAddresses = next && addressesOf(next);
    this.#addresses = new Map([...(this.#nextAddresses ?? []), ...addressesOf(ensemble)]);
    this.#config = Buffer.from(formatEnsemble(ensemble));
    this.#electorate = electorateOf(ensemble, next);
    this.#election.reconfigure(this.#electorate, self.role);
    if (moved && !this.#closed) this.#rebind();
    if (this.#looking !== undefined) this.#begin(this.#looking.candidacy);
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#alarm.set(undefined);
    this.#looking?.reject(closedError());
    this.#looking = undefined;
    await this.#connections.close();
    await this.#tasks.settled();
  }

  #newConnections(bindTries: number): Connections {
    const { host, id, listenOnAllAddresses, connectTimeoutMs, handshakeTimeoutMs, secured } = this.#options;
    return new Connections({
      host,
      id,
      address: { host: this.#self.host, port: this.#self.electionPort },
      listenHost: listenOnAllAddresses ? undefined : this.#self.host,
      addressOf: (peer) => this.#addresses.get(peer),
      nextAddressOf: (peer) => this.#nextAddresses?.get(peer),
      connectTimeoutMs,
      handshakeTimeoutMs,
      bindTries,
      secured,
      onMessage: (from, message) => this.#received(from, message),
    });
  }

  /** Retries without limit: a port that is in use must not stop a member that is serving. */
  #rebind(): void {
    const closed = this.#connections.close();
    const connections = this.#newConnections(0);
    this.#connections = connections;
    this.#tasks.run(async () => {
      await closed;
      await connections.listen();
      connections.connectAll();
    });
  }

  #begin(candidacy: Candidacy): void {
    this.#election.start(this.#options.host.clock.monotonicMs(), candidacy);
    this.#options.host.log.info("Starting leader election", { round: this.#election.round, ...candidacy });
    this.#perform();
  }

  #received(from: number, message: Buffer): void {
    const { host, onNewerConfig } = this.#options;
    if (this.#options.intercepts?.(from) === true) return;
    const notification = decodeNotification(message);
    if (notification === undefined) {
      host.log.warn("Ignoring malformed election notification", { from, bytes: message.length });
      return;
    }
    const { state, vote, config } = notification;
    if (this.#addresses.has(from)) this.#heard.add(from);
    if (this.#addresses.has(from) && config !== undefined) this.#options.onConfig?.(from, config);
    host.log.debug("Received election notification", { from, state, ...vote });
    if (config !== undefined && this.#looking !== undefined && versionOf(config) > this.#ensemble.version)
      onNewerConfig?.(config);
    // Two members that a reconfig has removed would respond to each other forever.
    const { voters: all, currentVoters } = this.#electorate;
    const isBehind = versionOf(config ?? "") < this.#ensemble.version;
    if (!currentVoters.has(this.#self.id) && !all.has(from) && !isBehind) return;
    // The first follower to time out would join this leader again, and Apache's would then miss the election.
    if (this.#options.isCutOff?.() === true) return;
    this.#election.receive(host.clock.monotonicMs(), from, notification);
    this.#perform();
  }

  #perform(): void {
    for (const effect of this.#election.effects) {
      if (effect.kind === "send") {
        this.#connections.send(effect.to, encodeNotification(effect.state, effect.vote, this.#config));
      } else if (effect.kind === "reconnect") {
        this.#connections.connectAll();
      } else if (effect.kind === "leaderLeft") {
        this.#options.onLeaderLeft?.();
      } else if (effect.kind === "timer") {
        this.#alarm.set(effect.atMs);
      } else {
        const { state, vote } = effect;
        this.#options.host.log.info("Leader elected", { state, ...vote });
        this.#looking?.resolve({ state, vote });
        this.#looking = undefined;
      }
    }
  }
}

function addressesOf({ members }: Ensemble): Map<number, Address> {
  return new Map(members.map(({ id, host, electionPort }) => [id, { host, port: electionPort }]));
}

/** Returns -1 if the config has no version. */
function versionOf(config: string): number {
  const match = /(?:^|\n)version=([0-9a-fA-F]{1,16})\s*$/.exec(config);
  return match === null ? -1 : Number.parseInt(match[1] ?? "", 16);
}

function closedError(): OperationalError {
  return new OperationalError("ECANCELED", "the election was canceled because this member is shutting down");
}
