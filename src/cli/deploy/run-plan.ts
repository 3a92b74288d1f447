import { warning, type CheckResult } from "../../admin/finding.ts";
import { brokersOf, hostOfBroker, listenerNames } from "../../run/deploy/cluster-file/brokers.ts";
import type { ClusterSpec } from "../../run/deploy/cluster-file/spec.ts";
import { hasData } from "../../run/deploy/identity/stored-data.ts";
import { bootstrapOf } from "../../run/deploy/listeners/addresses.ts";
import { installedJson, installedLines, planJson, planLines } from "../../run/deploy/plan/describe.ts";
import { givenUpBrokers } from "../../run/deploy/plan/only-copies.ts";
import type { RackReport } from "../../run/deploy/plan/rack-report.ts";
import { riskLines, riskReminder, risksOf } from "../../run/deploy/plan/risks.ts";
import type { Step } from "../../run/deploy/plan/steps.ts";
import { checkAvailability } from "../../run/deploy/preflight/availability.ts";
import { checkSharedReplicas } from "../../run/deploy/preflight/shared-hosts.ts";
import { checkDowntime } from "../../run/deploy/preflight/skip.ts";
import { Executor } from "../../run/deploy/roll/execute.ts";
import type { Source } from "../../run/deploy/roll/source.ts";
import { saveState } from "../../run/deploy/saved-state/file.ts";
import type { SavedState } from "../../run/deploy/saved-state/schema.ts";
import { registryUrls } from "../../run/deploy/schema-registry/urls.ts";
import { vaultDirectory } from "../../run/deploy/security/vault.ts";
import { commonView, knownBrokerIds, type SiteFacts } from "../../run/deploy/survey/facts.ts";
import type { Site } from "../../run/deploy/survey/survey.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { isOperational, toError } from "../../lib/error.ts";
import { clientPaths } from "../../run/node/security/client-files.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { requireConsent } from "../io/consent.ts";
import { reportLines } from "../../admin/doctor/report.ts";
import { ExitCode } from "../io/command-io.ts";
import type { MoveOptions } from "../odradek/maintenance/moves.ts";
import { moveReplicas } from "./move-replicas.ts";
import type { SecurityOptions, SecurityPlan } from "./security.ts";
import { findingsOf, hasProblem, humanOutput, withSite, type SiteOptions } from "./session.ts";

/** What `deploy` and `restart` share: show the checks and the plan, ask, and carry it out. */

export interface PlanOptions extends SiteOptions, SecurityOptions, Pick<MoveOptions, "throttle" | "ignoreRacks"> {
  readonly plan?: boolean;
  readonly yes?: boolean;
  readonly acceptDataLoss?: boolean;
  readonly allowDowntime?: boolean;
  readonly acceptIrreversible?: boolean;
  readonly timeout: number;
  readonly isTimeoutGiven?: boolean;
}

export interface Prepared {
  /** As the first step reaches it. */
  readonly site: Site;
  readonly survey: SiteFacts;
  readonly checks: readonly CheckResult[];
  /** Called only if the checks have found no problem. */
  readonly plan: () => Step[];
  readonly source: Source | undefined;
  readonly security?: SecurityPlan | undefined;
  readonly racks?: RackReport | undefined;
  /** To save once the servers match the cluster file. */
  readonly state?: SavedState | undefined;
  /** What the plan does that can never be undone. */
  readonly irreversible?: string | undefined;
}

/** The warnings that are repeated beside the question, since the plan's beginning may have left the screen. */
const REPEATED_CODES = [
  "reverses-deploy",
  "clone-replaces-original",
  "authority-switch",
  "listener-closed",
  "cluster-moved",
  "emptied-server",
  "health-unknown",
  "outage",
  "single-replica",
];

export function runPlan(
  options: PlanOptions,
  io: AdminIo,
  prepare: (site: Site) => Promise<Prepared>,
): Promise<number> {
  const say = humanOutput(options, io);
  let hasBegun = false;
  const onInterrupt = (): undefined => {
    if (hasBegun)
      io.err("Interrupted. A step that has begun on a server is completed there. Run the command again to go on.");
  };
  const work = async (surveyed: Site): Promise<number> => {
    const {
      site,
      survey,
      checks: found,
      plan,
      source,
      security,
      state,
      racks,
      irreversible: warned,
    } = await prepare(surveyed);
    let report = security?.report;
    const { spec, host } = site;
    const clients = spec.security ? clientPaths(vaultDirectory(spec)) : undefined;
    const steps = hasProblem(accepting(options, found)) ? [] : plan();
    const carryOut = async (): Promise<void> => {
      await new Executor(site, {
        timeoutMs: options.timeout,
        waitsForCopies: options.isTimeoutGiven !== true,
        source,
        givenUp: options.acceptDataLoss === true ? givenUpBrokers(spec, survey) : [],
        moveReplicas: (current, step) => moveReplicas(current, step, options, io),
        say,
      }).run(steps);
      report = await security?.finish();
      if (state !== undefined) for (const line of saveState(spec, state)) say(line);
    };
    const risks = risksOf(steps, survey);
    const changesNothing = steps.every(({ kind }) => kind === "record");
    const irreversible = changesNothing ? undefined : warned;
    const findings = [
      ...checkDowntime(spec, survey, steps, irreversible !== undefined),
      ...checkAvailability(spec, survey, steps),
      ...checkSharedReplicas(survey, steps),
    ];
    const checks = accepting(options, [
      ...found,
      ...(findings.length > 0 ? [{ name: "availability", title: "Availability", skipped: undefined, findings }] : []),
    ]);
    const bootstrap = bootstrapOf(spec).map(formatAddress).join(",");
    const listeners = listenerNames(spec).map(
      (name) => [name, bootstrapOf(spec, name).map(formatAddress).join(",")] as const,
    );
    const registry = registryUrls(spec)?.join(",");
    const result = (ok: boolean, error: string | null = null): number => {
      const outcome = {
        ok,
        changed: hasBegun,
        bootstrap,
        findings: findingsOf(checks),
        risks,
        steps: planJson(steps),
        error,
      };
      if (options.json === true)
        io.out(
          JSON.stringify({
            ...outcome,
            installed: installedJson(survey.servers),
            irreversible,
            clientFiles: clients,
            listeners: listeners.length > 0 ? Object.fromEntries(listeners) : undefined,
            registry,
            racks: racks?.losses,
            ...report?.json,
          }),
        );
      return ok ? ExitCode.ok : ExitCode.failed;
    };
    const finished = (): number =>
      security?.isIncomplete === true ? result(false, "a new certificate waits for --switch-authority") : result(true);
    for (const line of [...reportLines({ nodes: [], cluster: undefined }, checks), ""]) say(line);
    if (hasProblem(checks)) {
      say("Nothing was changed.");
      return result(false);
    }
    if (racks !== undefined && racks.lines.length > 0) for (const line of [...racks.lines, ""]) say(line);
    const installed = installedLines(survey.servers);
    if (installed.length > 0) for (const line of [...installed, ""]) say(line);
    if (changesNothing) {
      if (options.plan !== true) await carryOut();
      say(
        security?.waitsForSwitch === true
          ? "Nothing to change yet."
          : `Nothing to change: the servers match ${spec.file}.`,
      );
      for (const line of report?.lines ?? []) say(line);
      return options.plan === true ? result(true) : finished();
    }
    for (const line of [...riskLines(risks), ...planLines(steps), ...(security?.notes ?? []), ...riskReminder(risks)])
      say(line);
    for (const { code, message } of findingsOf(checks))
      if (REPEATED_CODES.includes(code)) for (const line of ["", message]) say(line);
    if (irreversible !== undefined) for (const line of ["", `There is no way back. ${irreversible}`]) say(line);
    if (options.plan === true) return result(true);
    const beganAtMs = host.clock.monotonicMs();
    try {
      say("");
      await requireConsent(security?.question ?? "Carry out this plan?", options);
      if (irreversible !== undefined)
        await requireConsent(
          "Go past this point of no return?",
          { yes: options.acceptIrreversible === true },
          "--accept-irreversible",
        );
      security?.begin();
      hasBegun = true;
      await carryOut();
    } catch (error) {
      if (isOperational(error)) result(false, toError(error).message);
      throw error;
    }
    say(`Done in ${Math.round((host.clock.monotonicMs() - beganAtMs) / 1000)} s. Clients connect to ${bootstrap}`);
    for (const [name, addresses] of listeners) say(`Those of the listener ${name} connect to ${addresses}`);
    if (registry !== undefined) say(`The schema registry is at ${registry}`);
    if (addsBrokers(spec, survey) && survey.cluster.brokers.size > 0 && !steps.some(({ kind }) => kind === "drain"))
      say("To give the new nodes a share of the partitions, run odradek rebalance --execute on a server.");
    for (const line of report?.lines ?? []) say(line);
    return finished();
  };
  return withSite(options, io, work, onInterrupt);
}

function addsBrokers(spec: ClusterSpec, { servers, departed, cluster }: SiteFacts): boolean {
  const known = [...(commonView(cluster)?.brokers ?? []), ...departed.map(({ place }) => place)].map(({ id }) => id);
  const holders = knownBrokerIds(cluster);
  return brokersOf(spec).some(({ id, service }) => {
    const facts = servers.find(({ place }) => place.id === hostOfBroker(id))?.facts;
    if (facts === undefined) return false;
    return service === undefined ? !hasData(facts, "kafka") && !known.includes(id) : !holders.includes(id);
  });
}

/** Turns the problems that a flag accepts into warnings. */
export function accepting(
  { acceptDataLoss, allowDowntime }: PlanOptions,
  checks: readonly CheckResult[],
): CheckResult[] {
  const codes = [
    ...(acceptDataLoss === true ? ["only-replica", "unclean-election"] : []),
    ...(allowDowntime === true ? ["skip-downtime", "full-stop", "cluster-moved", "health-unknown"] : []),
  ];
  return checks.map((check) => ({
    ...check,
    findings: check.findings.map((one) => (codes.includes(one.code) ? warning(one.code, one.message, "") : one)),
  }));
}
