import type { ClusterSpec, MemberSpec, Service } from "../../../src/run/deploy/cluster-file/spec.ts";
import { settingsPath, SERVICES } from "../../../src/run/deploy/layout.ts";
import type { Update } from "../../../src/run/deploy/plan/steps.ts";
import type { Place } from "../../../src/run/deploy/remote/fleet.ts";
import type { ClusterView, ServerFacts, SiteFacts, Visit } from "../../../src/run/deploy/survey/facts.ts";
import { setupOf } from "../../../src/run/deploy/survey/setup.ts";
import type { MemberState } from "../../../src/zookeeper/client/four-letter-word.ts";
import { RELEASE, serverFacts, withOthers } from "./surveys.ts";

/** Servers without processes, whose members vote and follow as ZooKeeper's do when their lists differ. */

export interface ModelServer {
  readonly id: number;
  readonly address: string;
  isDead: boolean;
  files: ReadonlyMap<string, Buffer>;
  units: readonly Service[];
  hasPrograms: boolean;
  unfinished: ServerFacts["unfinished"];
  roster: readonly Place[];
  /** The list that its member read when it started; undefined while it is stopped. */
  list: readonly MemberSpec[] | undefined;
  /** The last write that its member has; 0 for none, and undefined without a data directory. */
  zxid: number | undefined;
  /** The leader's address, while its member serves. */
  leader: string | undefined;
  /** The members that its broker connects to; undefined while it is stopped. */
  connect: readonly string[] | undefined;
  hasBrokerData: boolean;
}

const BARE = new WeakMap<ClusterSpec, ServerFacts>();
const SETUPS = new WeakMap<ModelServer["files"], ServerFacts["setup"]>();

const lists = ({ list = [] }: ModelServer, { id }: MemberSpec): boolean => list.some((one) => one.id === id);
const reaches = ({ list = [] }: ModelServer, { address }: MemberSpec): boolean =>
  list.some((one) => one.address === address);
const convince = (voters: readonly MemberSpec[], { list = [] }: ModelServer): boolean =>
  2 * list.filter(({ id }) => voters.some((voter) => voter.id === id)).length > list.length;
const beats = (a: ModelServer, b: ModelServer): boolean => ((a.zxid ?? 0) - (b.zxid ?? 0) || a.id - b.id) > 0;

export class ModelServers {
  readonly all: ModelServer[];
  readonly #spec: ClusterSpec;
  #committed: number;

  constructor(spec: ClusterSpec, servers: readonly ModelServer[], committed = 1) {
    this.#spec = spec;
    this.all = servers.map((server) => ({ ...server }));
    this.#committed = committed;
  }

  /** `running` with its leader at this address, and bare servers for the rest of `wanted`. */
  static of(running: ClusterSpec, wanted: ClusterSpec, leader: string): ModelServers {
    const bare = wanted.nodes.filter(({ address }) => !running.nodes.some((node) => node.address === address));
    const servers = [...running.nodes, ...bare].map((node): ModelServer => {
      const isUsed = !bare.includes(node);
      const { files, units, roster } = serverFacts(running, node.address, isUsed ? node : undefined);
      const installed = SERVICES.filter((service) => units[service].isLoaded);
      const stopped = { isDead: false, unfinished: undefined, list: undefined, connect: undefined };
      const data = isUsed && node.isMember ? { zxid: 1, leader } : { zxid: undefined, leader: undefined };
      const { id, address } = node;
      return {
        id,
        address,
        files,
        units: installed,
        roster,
        hasPrograms: isUsed,
        hasBrokerData: isUsed && node.brokers > 0,
        ...stopped,
        ...data,
      };
    });
    const model = new ModelServers(wanted, servers);
    for (const server of model.all) model.#launch(server, server.units);
    return model;
  }

  copy(): ModelServers {
    return new ModelServers(this.#spec, this.all, this.#committed);
  }

  at({ address }: Pick<MemberSpec, "address">): ModelServer {
    const server = this.all.find((one) => one.address === address);
    if (server === undefined) throw new Error(`there is no server ${address}`);
    return server;
  }

  get members(): ModelServer[] {
    return this.all.filter(({ list }) => list !== undefined);
  }

  get serving(): ModelServer[] {
    return this.all.filter(({ leader }) => leader !== undefined);
  }

  stop(server: ModelServer, services: readonly Service[]): void {
    if (services.includes("kafka")) server.connect = undefined;
    if (services.includes("zookeeper")) server.list = server.leader = undefined;
    this.#settle();
  }

  write(server: ModelServer, { files, release, joins }: Update): void {
    server.files = new Map([
      ...server.files,
      ...files.map(({ file }) => [file.path, Buffer.from(file.content)] as const),
    ]);
    const written = files.filter(({ file }) => file.role === "unit").map(({ file }) => file.service);
    server.units = [...new Set([...server.units, ...written])];
    server.hasPrograms ||= release !== undefined;
    if (joins) server.zxid = undefined;
  }

  start(server: ModelServer, services: readonly Service[]): void {
    this.#launch(server, services);
    this.#settle();
  }

  /** The last write reaches as few members as can commit it, and the others are the first to come back. */
  cutPower(): void {
    const leader = this.serving.find(({ address, leader: followed }) => address === followed);
    const holders = leader === undefined ? [] : [leader];
    for (const server of this.serving) if (leader && !convince(holders, leader)) holders.push(server);
    if (leader !== undefined) this.#committed++;
    for (const server of holders) server.zxid = this.#committed;
    for (const server of this.all) server.list = server.leader = server.connect = undefined;
    for (const server of this.all.filter(({ isDead }) => !isDead)) this.#launch(server, server.units);
    this.#settle();
  }

  view(): ClusterView {
    const stateOf = ({ address, leader, list }: ModelServer): MemberState =>
      leader === undefined
        ? { kind: "waiting" }
        : { kind: "serving", mode: list?.length === 1 ? "standalone" : leader === address ? "leader" : "follower" };
    const brokers = this.all.filter(({ connect, hasBrokerData }) => connect !== undefined && hasBrokerData);
    const shared = { controllerId: brokers[0]?.id ?? -1, brokers, topics: [] };
    return {
      members: new Map(this.members.map((server) => [server.address, stateOf(server)])),
      brokers: new Map(brokers.map(({ address }) => [address, shared])),
    };
  }

  survey(): SiteFacts {
    const servers = this.#spec.nodes.map((node) => this.#visit(node));
    const cluster = this.view();
    return { ...withOthers(this.#spec, servers, cluster, (place) => this.#visit(place)), cluster, stored: undefined };
  }

  #visit(place: Place): Visit {
    const server = this.at(place);
    if (server.isDead) return { place, facts: undefined, failure: { kind: "ssh", detail: "timed out" } };
    const { files, roster, unfinished, zxid } = server;
    const setup = SETUPS.get(files) ?? setupOf(this.#spec, files);
    SETUPS.set(files, setup);
    const bare = BARE.get(this.#spec) ?? serverFacts(this.#spec, "");
    BARE.set(this.#spec, bare);
    const unit = (service: Service, isActive: boolean) => {
      const isLoaded = server.units.includes(service);
      const command = `start.sh ${settingsPath(this.#spec, service)}`;
      return {
        ...bare.units[service],
        command,
        isLoaded,
        isEnabled: isLoaded,
        state: isActive ? "active" : "inactive",
      };
    };
    const entries = (path: string): string[] => {
      if (this.#spec.paths.logDirs.includes(path)) return server.hasBrokerData ? ["meta.properties"] : [];
      return zxid === undefined ? [] : ["version-2"];
    };
    const facts = {
      ...bare,
      bootId: place.address,
      files,
      roster,
      unfinished,
      isUnsynced: zxid === 0,
      release: server.hasPrograms ? RELEASE : undefined,
      units: {
        ...bare.units,
        kafka: unit("kafka", server.connect !== undefined),
        zookeeper: unit("zookeeper", server.list !== undefined),
      },
      setup,
      directories: bare.directories.map((directory) => ({ ...directory, entries: entries(directory.path) })),
    };
    return { place, facts, failure: undefined };
  }

  #launch(server: ModelServer, services: readonly Service[]): void {
    const text = (service: Service): string => server.files.get(settingsPath(this.#spec, service))?.toString() ?? "";
    if (services.includes("zookeeper") && server.list === undefined) {
      const lines = [...text("zookeeper").matchAll(/^server\.(\d+)=(\w+)/gm)];
      server.list = lines.length === 0 ? [server] : lines.map(([, id, address = ""]) => ({ id: Number(id), address }));
      server.zxid ??= 0;
    }
    if (services.includes("kafka"))
      server.connect ??= /^zookeeper\.connect=(.*)/m.exec(text("kafka"))?.[1]?.match(/\w+(?=:)/g) ?? [];
  }

  /** Lets the members elect, follow and commit a write. Throws if any outcome could be unsafe. */
  #settle(): void {
    this.#checkQuorums();
    for (const { leader: address = "" } of this.serving) {
      const followers = this.serving.filter(({ leader }) => leader === address);
      const leader = followers.find((one) => one.address === address);
      if (leader === undefined || !convince(followers, leader)) for (const one of followers) one.leader = undefined;
    }
    if (this.serving.length === 0) this.#elect();
    const [first] = this.serving;
    if (first?.leader === undefined) return;
    const leader = this.at({ address: first.leader });
    const mayJoin = (one: ModelServer) =>
      one.leader === undefined && reaches(one, leader) && convince(this.serving, one);
    for (let next; (next = this.members.find(mayJoin)) !== undefined;) next.leader = leader.address;
    this.#committed++;
    for (const server of this.serving) server.zxid = this.#committed;
    for (const server of this.all)
      server.hasBrokerData ||= this.serving.some(({ address }) => server.connect?.includes(address));
  }

  /** A member ignores votes from and for those that it does not list, and keeps the best that it has seen. */
  #elect(): void {
    const { members } = this;
    const votes = new Map(members.map((member) => [member, member]));
    const voteOf = (member: ModelServer): ModelServer => votes.get(member) ?? member;
    for (const _ of members)
      for (const [sender, vote] of Array.from(votes))
        for (const member of members)
          if (lists(member, sender) && lists(member, vote) && beats(vote, voteOf(member))) votes.set(member, vote);
    for (const leader of members) {
      const voters = members.filter((member) => voteOf(member) === leader);
      const followers = voters.filter((member) => reaches(member, leader) && convince(voters, member));
      if (!followers.includes(leader) || !convince(followers, leader)) continue;
      for (const member of followers) member.leader = leader.address;
    }
  }

  /** Looks at every quorum that some timing or partition of the network could bring about. */
  #checkQuorums(): void {
    const { members } = this;
    const quorums: number[] = [];
    for (let bits = 1; bits < 2 ** members.length; bits++) {
      const chosen = members.filter((_, index) => (bits >> index) & 1);
      if (!chosen.some((leader) => convince(chosen, leader) && chosen.every((one) => reaches(one, leader)))) continue;
      const names = chosen.map(({ address }) => address).join();
      if (!chosen.some(({ zxid }) => zxid === this.#committed))
        throw new Error(`${names} are a quorum without the data`);
      if (quorums.some((other) => (other & bits) === 0)) throw new Error(`${names} are a second quorum`);
      quorums.push(bits);
    }
  }
}
