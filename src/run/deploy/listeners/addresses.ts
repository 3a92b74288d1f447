import type { Address } from "../../../lib/network/address.ts";
import { SECURE_LISTENER } from "../../node/security/settings.ts";
import { brokerHosts, brokerServices, portOf } from "../cluster-file/brokers.ts";
import type { CertificateSpec, ClusterSpec, HostSpec } from "../cluster-file/spec.ts";
import { clientPort, internalPort } from "../node-files/securing.ts";
import { brokerSettings, listenersOf } from "../node-files/settings.ts";

/** A listener for clients, as a host's first broker has it. */
export interface ClientListener {
  /** As the cluster file has it, or SECURE_LISTENER. */
  readonly name: string;
  readonly port: number;
  /** Where its clients connect. */
  readonly address: Address;
  readonly certificate: CertificateSpec | undefined;
}

export function clientListeners(spec: ClusterSpec, node: HostSpec): ClientListener[] {
  const further = (node.listeners ?? []).map(({ name, port, advertised, certificate }) => ({
    name,
    port,
    address: advertised ?? { host: node.address, port },
    certificate,
  }));
  const { certificate } = node;
  return [
    { name: SECURE_LISTENER, port: clientPort(spec), address: clientAddress(spec, node), certificate },
    ...further,
  ];
}

/** A certificate of your own need only name what the broker advertises, so clients must begin there. */
export function clientAddress(spec: ClusterSpec, node: HostSpec): Address {
  const mayBeOwn = internalPort(spec) !== undefined;
  const endpoints = mayBeOwn ? listenersOf(brokerSettings(spec, node, []), "advertised.listeners") : [];
  const advertised = endpoints.find(({ listenerName, host }) => listenerName === SECURE_LISTENER && host !== "");
  return { host: advertised?.host ?? node.address, port: advertised?.port ?? clientPort(spec) };
}

/** The addresses of all brokers, for the clients of a listener. */
export function bootstrapOf(spec: ClusterSpec, name = SECURE_LISTENER): Address[] {
  return brokerHosts(spec).flatMap((node) =>
    clientListeners(spec, node)
      .filter((listener) => listener.name === name)
      .flatMap(({ address: { host, port } }) => brokerServices(node).map((one) => ({ host, port: portOf(port, one) }))),
  );
}

/** What the file's `certificate` and `listeners` make a host's brokers listen on. */
export function addedPorts(spec: ClusterSpec, node: HostSpec): number[] {
  const ports = [internalPort(spec), ...(node.listeners ?? []).map(({ port }) => port)];
  return brokerServices(node).flatMap((service) => ports.flatMap((port) => (port ? portOf(port, service) : [])));
}
