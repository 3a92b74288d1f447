import type { Finding } from "../../../admin/finding.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import type { OwnRelease } from "../companions/companion.ts";
import { checkRelease, type Offer } from "../preflight/release.ts";
import { on } from "../preflight/servers.ts";
import type { Code } from "./own-package.ts";
import { isSameNode, type Visit } from "../survey/facts.ts";

/** The copy of Odradek that a companion runs beside Apache's broker. It is chosen and checked like an engine's release. */

/** The servers with the companion's release in the place of the broker's. A fingerprint ends in the Node.js version. */
export function withOwnReleases(code: Code, servers: readonly Visit[], { fingerprintsOn }: OwnRelease): Visit[] {
  return servers.map((visit) => {
    const { facts } = visit;
    if (facts === undefined) return visit;
    const releases = fingerprintsOn(facts);
    const fingerprint = releases.findLast((one) => one.startsWith(code.fingerprint)) ?? releases[0];
    const release =
      fingerprint === undefined ? undefined : { ...code, fingerprint, runtime: /-(.+)/.exec(fingerprint)?.[1] };
    return { ...visit, facts: { ...facts, release, staged: undefined } };
  });
}

/** `offered` has what was found while choosing the release. */
export function checkOwnRelease(
  { purpose }: OwnRelease,
  spec: ClusterSpec,
  offered: { readonly offer: Offer | undefined; readonly findings: readonly Finding[] },
  servers: readonly Visit[],
): Finding[] {
  const { offer } = offered;
  const own = { ...spec, engine: "odradek" } as const;
  const findings = spec.nodes.flatMap((node) => {
    const facts = servers.find(({ place }) => isSameNode(place, node))?.facts;
    return offer === undefined || facts === undefined ? [] : on(node, checkRelease(own, offer, { node, facts }));
  });
  return [...offered.findings, ...findings].map((one) => ({
    ...one,
    message: `For ${purpose}: ${one.message}`,
  }));
}
