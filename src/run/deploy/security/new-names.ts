import { peerCertificate } from "../../../host/tls/peer-certificate.ts";
import type { ClusterSpec, Service } from "../cluster-file/spec.ts";
import { formerAddresses } from "../identity/addresses.ts";
import { identityPath } from "../layout.ts";
import { servicesOn, unitOf, type Visit } from "../survey/facts.ts";
import type { Access } from "../survey/reach.ts";
import { certificateIn } from "./certificates.ts";

/** The services of a renamed server whose certificates lack its new name, or may not have been loaded yet. */
export function uncertifiedServices(spec: ClusterSpec, visit: Visit): Service[] {
  const { place, facts } = visit;
  if (facts === undefined || formerAddresses(visit).formerNames.length === 0) return [];
  return servicesOn(facts).filter((service) => {
    const certificate = certificateIn(facts.files.get(identityPath(spec, service)));
    if (certificate === undefined || !unitOf(facts, service).isLoaded) return false;
    return !peerCertificate(certificate).isFor(place.address) || facts.unfinished?.toRestart.includes(service) === true;
  });
}

/** The names by which other nodes and clients still know a renamed service. A new certificate keeps them. */
export function certifiedFormerNames(spec: ClusterSpec, visit: Visit, service: Service): string[] {
  const certificate = certificateIn(visit.facts?.files.get(identityPath(spec, service)));
  if (certificate === undefined) return [];
  return formerAddresses(visit).formerNames.filter((name) => peerCertificate(certificate).isFor(name));
}

/** The cluster's own authority is still checked, and the ssh tunnel ends on the server that is meant. */
export function withoutNameCheck({ kafka, zookeeper }: Access): Access {
  return {
    kafka: { ...kafka, ...(kafka.tls && { tls: { ...kafka.tls, verifiesHostName: false } }) },
    zookeeper: { ...zookeeper, ...(zookeeper.tls && { tls: { ...zookeeper.tls, verifiesHostName: false } }) },
  };
}
