import { formatAddress } from "../../lib/network/address.ts";
import type { ClusterFacts } from "./facts.ts";

export interface ServiceBuild {
  readonly service: "member" | "broker";
  /** Its id, or else its address. */
  readonly name: string;
  /** Null for Apache's servers. */
  readonly build: string | null;
}

/** Of the services that could be asked. */
export function serviceBuilds({ members, brokers }: ClusterFacts): ServiceBuild[] {
  return [
    ...members.flatMap(({ id, address, state }): ServiceBuild[] =>
      state.kind === "serving"
        ? [{ service: "member", name: String(id ?? formatAddress(address)), build: state.build ?? null }]
        : [],
    ),
    ...brokers.flatMap(({ id, build }): ServiceBuild[] =>
      build === undefined ? [] : [{ service: "broker", name: String(id), build }],
    ),
  ];
}

/** Odradek's brokers on Apache's ensemble, or the reverse, are not a mix: each kind of service is uniform. */
export function isMixed(services: readonly ServiceBuild[]): boolean {
  const differ = (holds: (one: ServiceBuild) => boolean): boolean =>
    new Set(services.filter(holds).map(({ build }) => build)).size > 1;
  return (
    differ(({ service }) => service === "member") ||
    differ(({ service }) => service === "broker") ||
    differ(({ build }) => build !== null)
  );
}

/** One line for each build, such as "1.2.0-1a2b3c4 on members 1, 2 and broker 1". */
export function buildLines(services: readonly ServiceBuild[]): string[] {
  return [...new Set(services.map(({ build }) => build))].map((build) => {
    const groups = (["member", "broker"] as const).flatMap((service) => {
      const names = services.filter((one) => one.build === build && one.service === service).map(({ name }) => name);
      return names.length === 0 ? [] : `${service}${names.length === 1 ? "" : "s"} ${names.join(", ")}`;
    });
    return `${build ?? "Apache's"} on ${groups.join(" and ")}`;
  });
}
