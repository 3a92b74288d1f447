import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { NODE_IDENTITY_FILE } from "../../node/security/settings.ts";
import { furtherBrokers, portOf } from "../cluster-file/brokers.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { securityDirectory, SERVICES } from "../layout.ts";
import { placeText } from "../remote/fleet.ts";
import { certificateIn, certificatesIn, expiresSoon } from "../security/certificates.ts";
import { authoritiesOn } from "../security/rotation.ts";
import { belongs, runs } from "../security/securing.ts";
import { missingVaultAdvice, vaultDirectory, type Vault } from "../security/vault.ts";
import type { ServerFacts, SiteFacts } from "../survey/facts.ts";
import { on } from "./servers.ts";

/** Whether the servers are secured as the file says, and by this operator's authority. `vault` is the one on disk. */
export function checkSecurity(
  spec: ClusterSpec,
  survey: SiteFacts,
  vault: Vault | undefined,
  nowMs: number,
): Finding[] {
  const where = (holds: (facts: ServerFacts) => boolean): string[] =>
    [...survey.servers, ...survey.departed]
      .filter(({ facts }) => belongs(facts) && holds(facts))
      .map(({ place }) => placeText(place));
  const certificates = (facts: ServerFacts | undefined, name: string) =>
    SERVICES.flatMap((service) => certificateIn(facts?.files.get(`${securityDirectory(spec, service)}/${name}`)) ?? []);

  const differing = where((facts) =>
    spec.security ? spec.securing === undefined && !facts.setup.isSecured && runs(facts) : facts.setup.isSecured,
  );
  if (differing.length > 0) return [changeProblem(spec, differing)];
  if (!spec.security) return [];
  const authority = certificateIn(vault?.secrets.authority.certificate);
  const known = [vault?.secrets.authority.certificate, ...(vault?.previous?.certificates ?? [])].flatMap(
    certificatesIn,
  );
  const foreign = where(
    (facts) =>
      (authority === undefined && facts.setup.isSecured && runs(facts)) ||
      SERVICES.some((service) => authoritiesOn(spec, facts, service).some((one) => !known.includes(one))),
  );
  const directory = vaultDirectory(spec);
  if (foreign.length > 0)
    return [
      problem(
        vault === undefined ? "secrets-missing" : "other-authority",
        vault === undefined
          ? `The cluster is secured, but its certificate authority and passwords are not in ${directory}.`
          : `The certificate authority in ${directory} is not the one of ${someOf(foreign)}.`,
        missingVaultAdvice(spec),
      ),
    ];

  const findings = survey.servers.flatMap(({ place, facts }) => {
    const due = certificates(facts, NODE_IDENTITY_FILE).find((one) => expiresSoon(one, nowMs));
    const fix = "odradek deploy renews it.";
    return due ? on(place, [warning("certificate-expiry", `its certificate expires on ${due.validTo}.`, fix)]) : [];
  });
  if (authority !== undefined && expiresSoon(authority, nowMs))
    findings.push(
      warning(
        "certificate-expiry",
        `The certificate authority expires on ${authority.validTo}.`,
        'Replace it with "odradek deploy --rotate-secrets".',
      ),
    );
  if (survey.hasOpenZnodes === true && survey.cluster.brokers.size > 0 && spec.securing?.stage !== "plain")
    findings.push(warning("open-znodes", "Some znodes may have no ACL yet.", "odradek deploy sets them."));
  const metrics = new Set(metricsPorts(spec));
  if (metrics.size > 0)
    findings.push(
      warning(
        "open-metrics",
        `Port ${someOf([...metrics])} serves metrics, with the names of topics and groups, without TLS or a password.`,
        "Limit it to your monitoring with a firewall.",
      ),
    );
  return findings;
}

function metricsPorts({ engine, ports, nodes }: ClusterSpec): string[] {
  const own = nodes.flatMap(({ settings, zookeeperSettings, brokers }) => [
    settings.get("odradek.metrics.port")?.value,
    ...furtherBrokers(brokers).map((service) => {
      const first = settings.get("odradek.metrics.port")?.value ?? ports.metrics;
      return first === undefined ? undefined : portOf(Number(first), service);
    }),
    zookeeperSettings.get("metricsProvider.httpPort")?.value,
  ]);
  const all = [ports.metrics, ports.zookeeperMetrics, ...own];
  return engine === "apache" ? [] : all.filter((port) => port !== undefined).map(String);
}

/** A node with only TLS and one with only plaintext can't reach each other, so no roll can do it. */
function changeProblem({ security, file, sharesHosts }: ClusterSpec, nodes: readonly string[]): Finding {
  return security
    ? problem(
        "security-change",
        `${file} has "security: true", and some nodes have it, but others run without it: ${someOf(nodes)}.`,
        `Run "systemctl stop ${sharesHosts === true ? "'kafka*'" : "kafka"} zookeeper" on those servers, and deploy again.`,
      )
    : problem(
        "security-change",
        `${file} lacks "security: true", but the cluster is secured: ${someOf(nodes)}. Security can't be turned off once there is data.`,
        'Put the line back. Or deploy a second cluster and copy the topics to it, or give up the data with "odradek destroy --data".',
      );
}
