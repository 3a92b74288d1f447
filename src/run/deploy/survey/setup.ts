import { posix } from "node:path";
import { splitList } from "../../../kafka/config/listeners.ts";
import { OperationalError } from "../../../lib/error.ts";
import { decodeProperties, type Properties } from "../../../lib/java/properties.ts";
import { parseAddress } from "../../../lib/network/address.ts";
import { INTERNAL_LISTENER } from "../../node/security/settings.ts";
import { FURTHER_BROKERS } from "../cluster-file/brokers.ts";
import { CONTROLLER, type ClusterSpec, type Service } from "../cluster-file/spec.ts";
import { myIdPath, securityDirectory, settingsPath } from "../layout.ts";
import { SECURED_LATER } from "../node-files/securing.ts";
import { listenersOf } from "../node-files/settings.ts";
import type { Setup } from "./facts.ts";

/** Reads a server's existing properties files, whoever wrote them. */
export function setupOf(spec: ClusterSpec, files: ReadonlyMap<string, Buffer>): Setup {
  const errors: string[] = [];
  const read = (service: Service): Properties | undefined => {
    const path = settingsPath(spec, service);
    const bytes = files.get(path);
    try {
      return bytes && decodeProperties(bytes, path);
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      errors.push(error.message);
      return undefined;
    }
  };
  const [broker, member, controller] = [read("kafka"), read("zookeeper"), read(CONTROLLER)];
  const value = (properties: Properties | undefined, key: string): string | undefined =>
    properties?.get(key)?.value.trim();
  const servers = serverLinesOf(member);
  const logDirsOf = (file: Properties | undefined): string[] =>
    file === undefined
      ? []
      : absolute((value(file, "log.dirs") ?? value(file, "log.dir") ?? "/tmp/kafka-logs").split(","));
  const further = FURTHER_BROKERS.filter((service) => files.has(settingsPath(spec, service)));
  const isSecured =
    value(broker, "ssl.truststore.location")?.startsWith(securityDirectory(spec, "kafka")) === true ||
    value(member, "ssl.trustStore.location")?.startsWith(securityDirectory(spec, "zookeeper")) === true;
  const listeners = value(broker, "listeners") ?? "";
  const plaintext = /(?<!SASL_)PLAINTEXT:\/\/[^,]*:(\d+)/.exec(listeners)?.[1];
  const secure = isSecured ? /SASL_SSL:\/\/[^,]*:(\d+)/i.exec(listeners)?.[1] : undefined;
  const isSecuredLater =
    plaintext !== undefined || files.get(settingsPath(spec, "kafka"))?.includes(SECURED_LATER.trim());
  // A cluster with listeners of its own may be checked on any of them.
  const ownListeners = spec.security || broker === undefined ? [] : listenersOf(broker);
  const checked = ownListeners.find(({ port }) => port === spec.ports.kafka)?.port;
  const ports = Object.entries({
    kafka: checked ?? (isSecuredLater === true ? plaintext : secure),
    secure: isSecuredLater === true ? secure : undefined,
    internal: isSecured
      ? splitList(listeners)
          .find((one) => one.startsWith(`${INTERNAL_LISTENER}:`))
          ?.split(":")
          .at(-1)
      : undefined,
    zookeeper: (isSecured ? value(member, "secureClientPort") : undefined) ?? value(member, "clientPort"),
    quorum: servers[0]?.quorum,
    election: servers[0]?.election,
    controller: /:(\d+)$/.exec(
      value(broker, "controller.quorum.bootstrap.servers") ?? value(controller, "listeners") ?? "",
    )?.[1],
    metrics: value(broker, "odradek.metrics.port"),
    zookeeperMetrics: value(member, "metricsProvider.httpPort"),
  });
  const [connect = ""] = (value(broker, "zookeeper.connect") ?? "").split("/");
  const myId = files.get(myIdPath(spec))?.toString().trim() ?? "";
  const brokerId = value(broker, "broker.id") ?? "";
  return {
    errors,
    isSecured,
    directories: {
      kafka: logDirsOf(broker),
      ...Object.fromEntries(further.map((service) => [service, logDirsOf(read(service))])),
      zookeeper: absolute([value(member, "dataDir"), value(member, "dataLogDir")]),
      [CONTROLLER]: absolute([value(controller, "log.dirs")]),
    },
    brokerId: /^\d+$/.test(brokerId) ? Number(brokerId) : undefined,
    listenerHosts: broker === undefined ? [] : listenersOf(broker).flatMap(({ host }) => host || []),
    connectHosts: hostsIn(connect),
    controllerHosts: hostsIn(value(broker, "controller.quorum.bootstrap.servers") ?? ""),
    memberId: /^\d+$/.test(myId) ? Number(myId) - (spec.zookeeperIdOffset ?? 0) : undefined,
    memberListensOnAll: value(member, "quorumListenOnAllIPs")?.toLowerCase() === "true",
    myIdOffset: spec.zookeeperIdOffset ?? 0,
    members: member && servers.map(({ id, address }) => ({ id: id - (spec.zookeeperIdOffset ?? 0), address })),
    ports: Object.fromEntries(ports.flatMap(([name, port]) => (port === undefined ? [] : [[name, Number(port)]]))),
  };
}

function hostsIn(list: string): string[] {
  return splitList(list).flatMap((server) => parseAddress(server)?.host ?? []);
}

interface ServerLine {
  /** The member's myid. */
  readonly id: number;
  readonly address: string;
  readonly quorum: string | undefined;
  readonly election: string | undefined;
}

export function serverLinesOf(member: Properties | undefined): ServerLine[] {
  const pattern = /^server\.(\d+)=\[?(.+?)\]?:(\d+):(\d+)(?::[a-z]+)?(?:;.*)?$/;
  return [...(member?.values() ?? [])].flatMap(({ key, value }) => {
    const [, id, address, quorum, election] = pattern.exec(`${key}=${value.trim()}`) ?? [];
    return address === undefined ? [] : { id: Number(id), address, quorum, election };
  });
}

/** Units run in the root directory. */
function absolute(paths: readonly (string | undefined)[]): string[] {
  return paths.flatMap((path) => (path === undefined || path.trim() === "" ? [] : posix.resolve("/", path.trim())));
}
