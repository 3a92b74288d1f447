import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import { brokerServices, portOf } from "../cluster-file/brokers.ts";
import type { ClusterSpec, Securing } from "../cluster-file/spec.ts";
import { identityPath } from "../layout.ts";
import { hasReached } from "../node-files/securing.ts";
import { brokerSettings, listenersOf } from "../node-files/settings.ts";
import type { PlaintextClient, PlaintextUse } from "../security/plaintext-clients.ts";
import { belongs, ownSecurity, usesTls } from "../security/securing.ts";
import type { SecurityGoal, SecurityState } from "../security/stages.ts";
import { vaultDirectory } from "../security/vault.ts";
import type { SiteFacts } from "../survey/facts.ts";
import { on, servicesOf } from "./servers.ts";

/** The checks of turning security on, and of replacing its secrets, while the cluster runs. */
export function checkSecurityStages(
  state: SecurityState,
  survey: SiteFacts,
  goal: SecurityGoal,
  use: PlaintextUse | undefined,
): Finding[] {
  const { spec } = state;
  const { securing } = spec;
  return [
    ...(securing === undefined || securing.stage === "closed" ? [] : checkSecuring(spec, securing, survey)),
    ...(use === undefined ? [] : goal.closePlaintext === true ? checkClosing(spec, use) : [stillOpen(spec, use)]),
    ...checkRotation(state, survey, goal),
  ];
}

function checkSecuring(spec: ClusterSpec, securing: Securing, { servers }: SiteFacts): Finding[] {
  const { securePort, plaintextPort } = securing;
  const elsewhere = `Name another port as ports.secure in ${spec.file}.`;
  const others = { ...spec.ports, kafka: plaintextPort, secure: undefined, controller: undefined };
  const [taken] = Object.entries(others).filter(([, port]) => port === securePort);
  if (taken !== undefined || securePort > 65_535) {
    const why = taken === undefined ? "is no port" : `is ports.${taken[0]}`;
    return [problem("port-in-use", `The secure listener would be on ${securePort}, which ${why}.`, elsewhere)];
  }
  const listening = { ...spec, securing: { ...securing, stage: "listening" } } as const;
  return spec.nodes.flatMap((node, index) => {
    const facts = servers[index]?.facts;
    if (facts === undefined) return [];
    const findings: Finding[] = [];
    const own = belongs(facts) ? ownSecurity(spec, facts) : [];
    if (own.length > 0)
      findings.push(
        problem(
          "security-change",
          `it has security settings of its own, which its clients would lose: ${someOf(own)}.`,
          'Remove them in a deploy without "security: true" first. ' +
            "Or stop the services on all servers and deploy, which secures the cluster at once.",
        ),
      );
    else if (facts.setup.ports.secure !== securePort)
      for (const port of brokerServices(node).map((service) => portOf(securePort, service)))
        if (facts.listeningPorts.includes(port))
          findings.push(problem("port-in-use", `port ${port}, for the secure listener, is in use.`, elsewhere));
    const [plain, secure] = listenersOf(brokerSettings(listening, node, []), "advertised.listeners").map(formatAddress);
    if (plain !== undefined && plain === secure)
      findings.push(
        problem(
          "security-change",
          `it would advertise ${plain} for both plaintext and TLS.`,
          `In advertised.listeners, give the address at which clients reach port ${securePort}.`,
        ),
      );
    return on(node, findings);
  });
}

function clientText({ address, service, connections, clientIds }: PlaintextClient): string {
  const what = service === "kafka" ? counted(connections, "connection") : "to ZooKeeper, with or without TLS";
  return `${address} (${what}${clientIds.length > 0 ? `, client id ${someOf(clientIds)}` : ""})`;
}

function useText({ clients, unread }: PlaintextUse): string {
  const unknown = unread.length > 0 ? ` The clients of node ${someOf(unread)} are unknown.` : "";
  return clients.length === 0
    ? `No client is connected in plaintext now.${unknown}`
    : `Still connected in plaintext: ${clients.map(clientText).join(", ")}.${unknown}`;
}

export function stillOpen({ ports, securing }: ClusterSpec, use: PlaintextUse): Finding {
  if (securing !== undefined && !hasReached(securing, "moved"))
    return warning(
      "plaintext-open",
      `The cluster is still open, and stays so for its clients until you close port ${use.port}.`,
      `odradek deploy adds the secure listener on port ${securing.securePort}, and says what to do next.`,
    );
  return warning(
    "plaintext-open",
    `The cluster is still open: anyone who reaches port ${use.port} may do everything, ` +
      `and ZooKeeper's port ${ports.zookeeper} takes plaintext too. ${useText(use)}`,
    `Give each client a user and ACLs, and move it to TLS on port ${securing?.securePort}. Then close the plaintext ports:`,
    "odradek deploy --close-plaintext",
  );
}

function checkClosing(spec: ClusterSpec, use: PlaintextUse): Finding[] {
  if (spec.securing !== undefined && !hasReached(spec.securing, "moved"))
    return [
      problem(
        "not-listening",
        "Not every broker has its secure listener yet, so clients can't have moved.",
        "Run odradek deploy without --close-plaintext first.",
      ),
    ];
  if (use.clients.length === 0 && use.unread.length === 0) return [];
  const fix = `These clients will be shut out. To keep them, move them to port ${spec.securing?.securePort} first.`;
  return [warning("plaintext-clients", useText(use), fix)];
}

export function rotationPending(spec: ClusterSpec): Finding {
  return warning(
    "rotation-pending",
    "The old authority and passwords are still valid beside the new ones.",
    `Give every client the new ${vaultDirectory(spec)}/ca.pem, ` +
      "and those that log in as the administrator the new admin files. Then drop the old ones:",
    "odradek deploy --finish-rotation",
  );
}

function checkRotation({ spec, vault, rotation }: SecurityState, survey: SiteFacts, goal: SecurityGoal): Finding[] {
  if (rotation?.stage !== "trusting") return [];
  const cannotIssue = vault?.previous?.authority === undefined && !rotation.isAccepted && usesTls(spec);
  const keyless = spec.nodes.filter((node, index) => {
    if (node.brokers > 0) return rotation.brokers.get(node.address)?.identity === undefined;
    const files = survey.servers[index]?.facts?.files;
    return servicesOf(node).some((service) => files?.has(identityPath(spec, service)) !== true);
  });
  if (cannotIssue && keyless.length > 0 && survey.cluster.brokers.size > 0)
    return keyless.flatMap((node) =>
      on(node, [
        problem(
          "secrets-missing",
          "it needs a certificate that the other nodes trust, and the key of their authority is lost.",
          `Take this host out of ${spec.file} until "odradek deploy --rotate-secrets" has run.`,
        ),
      ]),
    );
  if (goal.finishRotation !== true) return rotation.isAccepted ? [rotationPending(spec)] : [];
  return [
    warning(
      "rotation-finish",
      "Clients that still have the old ca.pem, or the administrator's old login, will be shut out.",
      `Give them the files in ${vaultDirectory(spec)} first.`,
    ),
  ];
}
