import { BROKER_ID_STEP } from "../../../admin/health/machines.ts";
import type { Address } from "../../../lib/network/address.ts";
import type { BaseService, BrokerService, ClusterSpec, FurtherBroker, HostSpec, MemberSpec, Service } from "./spec.ts";

/**
 * The brokers of a host. The first has the host's id, ports and paths, and the unit `kafka`. Those of a further broker
 * follow from its number alone, so they do not depend on how many there are.
 */

export const BROKERS_MAX = 16;
const PORT_STEP = 100;

/** A broker with its own id, at its host's address. */
export interface Broker extends MemberSpec {
  /** Undefined for the first of its host. */
  readonly service?: FurtherBroker;
}

export function furtherBrokers(count: number): FurtherBroker[] {
  return Array.from({ length: count - 1 }, (_, index) => `kafka-${index + 2}` as const);
}

export const FURTHER_BROKERS: readonly FurtherBroker[] = furtherBrokers(BROKERS_MAX);

export function brokerServices({ brokers }: Pick<HostSpec, "brokers">): BrokerService[] {
  return brokers === 0 ? [] : ["kafka", ...furtherBrokers(brokers)];
}

/** The hosts that can hold replicas. There is at least one. */
export function brokerHosts({ nodes }: ClusterSpec): HostSpec[] {
  return nodes.filter(({ brokers }) => brokers > 0);
}

/** Of the further listeners, which all brokers have. */
export function listenerNames(spec: ClusterSpec): string[] {
  return brokerHosts(spec)[0]?.listeners?.map(({ name }) => name) ?? [];
}

/** Whether the cluster file has a host with this id, and gives it no broker. */
export function isMemberOnly({ nodes }: ClusterSpec, hostId: number): boolean {
  return nodes.some(({ id, brokers }) => id === hostId && brokers === 0);
}

/** A KRaft controller reads them too. */
export function usesBrokerSettings({ brokers, isController }: HostSpec): boolean {
  return brokers > 0 || isController;
}

export function defaultReplicas(spec: ClusterSpec): number {
  return spec.replicas ?? Math.min(3, brokerHosts(spec).length);
}

export function isFurther(service: Service): service is FurtherBroker {
  return /^kafka-\d+$/.test(service);
}

export function isBroker(service: Service): service is BrokerService {
  return service === "kafka" || isFurther(service);
}

/** A further broker is a service of the same kind as the first. */
export function baseOf(service: Service): BaseService {
  return isFurther(service) ? "kafka" : service;
}

export function numberOf(service: BrokerService): number {
  return isFurther(service) ? Number(service.slice("kafka-".length)) : 1;
}

export function brokerAt(host: MemberSpec, service: BrokerService): Broker {
  return isFurther(service)
    ? { id: numberOf(service) * BROKER_ID_STEP + host.id, address: host.address, service }
    : host;
}

export function brokersAmong(host: MemberSpec, services: Iterable<Service>): Broker[] {
  return [...services].filter(isBroker).map((service) => brokerAt(host, service));
}

export function brokersOf({ nodes }: ClusterSpec): Broker[] {
  return nodes.flatMap((node) => brokersAmong(node, brokerServices(node)));
}

export function serviceOfBroker(id: number): BrokerService {
  return FURTHER_BROKERS[Math.floor(id / BROKER_ID_STEP) - 2] ?? "kafka";
}

export function hostOfBroker(id: number): number {
  return isFurther(serviceOfBroker(id)) ? id % BROKER_ID_STEP : id;
}

/** A broker's port, given that of its host's first broker. */
export function portOf(port: number, service: BrokerService = "kafka"): number {
  return port + (numberOf(service) - 1) * PORT_STEP;
}

/** Where the deployer reaches the brokers, which have the generated certificate there. */
export function deployerPort({ internal, ports }: ClusterSpec): number {
  return internal?.stage === "used" ? internal.port : ports.kafka;
}

export function brokerAddresses(spec: ClusterSpec, port: number = deployerPort(spec)): Address[] {
  return brokersOf(spec).map(({ address, service }) => ({ host: address, port: portOf(port, service) }));
}

/** Kafka keeps a partition's replicas in different racks, so hosts with several brokers count as racks. */
export function rackOf({ sharesHosts }: ClusterSpec, { id, rack }: HostSpec): string | undefined {
  return rack ?? (sharesHosts === true ? `host-${id}` : undefined);
}
