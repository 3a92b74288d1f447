import { PORTS } from "./engines.ts";
import { SERVERS, type Roles, type ThreeServers } from "./three-servers.ts";

export interface Fault {
  /** Follows "One server". */
  readonly title: string;
  /** Otherwise it hits the plain server. */
  readonly hitsController?: boolean;
  readonly inject: (servers: ThreeServers, roles: Roles) => Promise<unknown>;
}

export const FAULTS = {
  process: { title: "loses its broker's process", inject: (servers, { plain }) => servers.broker(plain).kill() },
  power: { title: "loses power", inject: (servers, { plain }) => cutPower(servers, plain) },
  "power-controller": {
    title: "loses power, as controller and quorum leader",
    hitsController: true,
    inject: (servers, { controller }) => cutPower(servers, controller),
  },
  frozen: { title: "has a frozen disk", inject: (servers, { plain }) => servers.disk(plain).freeze() },
  "frozen-controller": {
    title: "has a frozen disk, as controller and quorum leader",
    hitsController: true,
    inject: (servers, { controller }) => servers.disk(controller).freeze(),
  },
  slow: {
    title: "has a very slow disk",
    inject: (servers, { plain }) =>
      servers.disk(plain).slowDown(servers.services(plain).flatMap(({ pid }) => pid ?? [])),
  },
  "cut-controller": {
    title: "is the controller, and is cut from the other brokers",
    hitsController: true,
    inject: (servers, { controller, plain, other }) =>
      Promise.all([cut(servers, [controller], [plain, other]), cut(servers, [plain, other], [controller])]),
  },
  "cut-leader": {
    title: "cannot be reached by the other brokers",
    inject: (servers, { controller, plain, other }) => cut(servers, [controller, other], [plain]),
  },
  "cut-follower": {
    title: "cannot reach the other brokers",
    inject: (servers, { controller, plain, other }) => cut(servers, [plain], [controller, other]),
  },
  "cut-pair": {
    title: "is cut from one other broker",
    inject: (servers, { plain, other }) =>
      Promise.all([cut(servers, [plain], [other]), cut(servers, [other], [plain])]),
  },
  "cut-quorum": {
    title: "is cut from ZooKeeper or the KRaft quorum only",
    inject: (servers, { plain }) =>
      cut(servers, [plain], SERVERS, servers.engine === "kraft" ? PORTS.controller : PORTS.member),
  },
} as const satisfies Record<string, Fault>;

/** The link goes first, so that no peer sees a connection close. */
async function cutPower(servers: ThreeServers, id: number): Promise<void> {
  await servers.network.isolate(id);
  await Promise.all(servers.services(id).map((service) => service.kill()));
}

function cut(
  { network }: ThreeServers,
  from: readonly number[],
  to: readonly number[],
  port: number = PORTS.broker,
): Promise<unknown> {
  return Promise.all(from.flatMap((source) => to.map((target) => network.drop(source, target, port))));
}
