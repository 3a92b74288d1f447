import { problem } from "../../admin/finding.ts";
import { withBrokerLogin } from "../../run/deploy/adopt/login.ts";
import { withPresentMembers } from "../../run/deploy/identity/present-members.ts";
import { planRestart } from "../../run/deploy/plan/restart.ts";
import { checkResponse } from "../../run/deploy/preflight/changes.ts";
import { checkResponders } from "../../run/deploy/preflight/responders.ts";
import { checkRestart } from "../../run/deploy/preflight/restart.ts";
import { checkSecurity } from "../../run/deploy/preflight/security.ts";
import { checkAccess, on, servicesOf } from "../../run/deploy/preflight/servers.ts";
import { checkSkipped } from "../../run/deploy/preflight/skip.ts";
import { asFound } from "../../run/deploy/security/stages.ts";
import { unitOf } from "../../run/deploy/survey/facts.ts";
import { surveySite } from "../../run/deploy/survey/survey.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { runPlan, type PlanOptions } from "./run-plan.ts";
import { chosenNodes } from "./session.ts";

/** Restarts all nodes, or one, with the files that they have. */
export function restart(name: string | undefined, options: PlanOptions, io: AdminIo): Promise<number> {
  return runPlan({ ...options, yes: true }, io, async (given) => {
    const ids = chosenNodes(given.spec, name).map(({ id }) => id);
    const survey = await surveySite(given, { locks: options.plan !== true });
    const site = asFound(
      await withBrokerLogin(withPresentMembers(given, survey.servers), survey.servers),
      survey.servers,
    );
    const { spec } = site;
    const undeployed = spec.nodes.flatMap((node, index) => {
      const facts = survey.servers[index]?.facts;
      if (facts === undefined) return [];
      const isMigrating = spec.kraft !== undefined && facts.units.zookeeper.isLoaded;
      const isDeployed =
        !isMigrating && facts.unfinished === undefined && servicesOf(node).every((one) => unitOf(facts, one).isLoaded);
      return isDeployed ? [] : on(node, [problem("not-deployed", "it is not fully deployed.", "Run odradek deploy.")]);
    });
    const security = checkSecurity(spec, survey, site.vault, site.host.clock.wallMs());
    // With consent, the check of the plan warns of this. Unlike deploy, restart needs nothing else from the brokers.
    const unanswered = (options.allowDowntime === true ? [] : checkResponse(spec, survey)).map((finding) => ({
      ...finding,
      fix: `${finding.fix} To restart them all at once, add --allow-downtime.`,
    }));
    const checks = [
      { name: "access", title: "ssh and sudo", findings: checkAccess(spec, survey.servers) },
      {
        name: "installation",
        title: "Existing installation",
        findings: [...undeployed, ...security, ...unanswered, ...checkSkipped(spec, survey)],
      },
      {
        name: "data",
        title: "The nodes' data",
        findings: [...checkResponders(survey), ...checkRestart(spec, survey, ids)],
      },
    ].map((check) => ({ ...check, skipped: undefined }));
    return { site, survey, checks, source: undefined, plan: () => planRestart(spec, survey, ids) };
  });
}
