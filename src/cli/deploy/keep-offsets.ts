import { withBrokerLogin } from "../../run/deploy/adopt/login.ts";
import { FLOOR, isBelowFloor } from "../../run/deploy/engine/floor.ts";
import { withPresentMembers } from "../../run/deploy/identity/present-members.ts";
import { missingOwnerFiles } from "../../run/deploy/plan/owner-files.ts";
import { planRestart } from "../../run/deploy/plan/restart.ts";
import { checkInPlace } from "../../run/deploy/preflight/identity.ts";
import { servicesOf } from "../../run/deploy/preflight/servers.ts";
import { placeText } from "../../run/deploy/remote/fleet.ts";
import { Executor } from "../../run/deploy/roll/execute.ts";
import { recoverInput, recoverScript } from "../../run/deploy/roll/scripts.ts";
import { probeRegistries } from "../../run/deploy/schema-registry/health.ts";
import { asFound } from "../../run/deploy/security/stages.ts";
import { missingVaultAdvice, vaultDirectory } from "../../run/deploy/security/vault.ts";
import { serviceEnvironment } from "../../run/deploy/survey/environment.ts";
import { unitOf, type SiteFacts } from "../../run/deploy/survey/facts.ts";
import { surveySite, type Site } from "../../run/deploy/survey/survey.ts";
import { sleep } from "../../host/wait.ts";
import { errorCode, toError } from "../../lib/error.ts";
import { counted } from "../../lib/text/wording.ts";
import { encodeStep } from "../../disaster-recovery/restore/disks/frames.ts";
import { restoreError, type RestoreNode, type StepResult } from "../../disaster-recovery/restore/disks/steps.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { restoreKeepingOffsets, type KeepOffsetsArguments } from "../restore/keep-offsets.ts";
import { lacksVault } from "./inspect.ts";
import { moveReplicas } from "./move-replicas.ts";
import { reportersOn, stopAll, type Reporter } from "./recover.ts";
import { findingsText, humanOutput, withSite, type SiteOptions } from "./session.ts";

/** `restore --keep-offsets -f`: each server's own program writes what it gets over ssh. */

type Options = KeepOffsetsArguments & SiteOptions;

/** The longest that a timer allows. A copy may take days, and ssh notices a dead server by itself. */
const STEP_MS_MAX = 2 ** 31 - 1;
const REGISTRY_POLL_MS = 400;

export function restoreOnSite(path: string, options: Options, io: AdminIo): Promise<number> {
  const say = humanOutput(options, io);
  const work = async (given: Site): Promise<number> => {
    const { spec } = given;
    if (spec.engine !== "odradek")
      throw restoreError(
        `${spec.file} has engine: ${spec.engine}, so the servers lack this command. Deploy the new cluster with ` +
          "engine: odradek, restore, and then change the engine. See docs/operate/restore-offsets.md",
      );
    if (lacksVault(given))
      throw restoreError(`${vaultDirectory(spec)} has no passwords to log in with. ${missingVaultAdvice(spec)}`);
    io.err(`Contacting ${counted(spec.nodes.length, "server")}`);
    const survey = await surveySite(given, { locks: options.dryRun !== true });
    const site = withPresentMembers(given, survey.servers);
    requireDeployed(site, survey);
    const reporters = survey.servers.flatMap((visit) => reportersOn(site, visit));
    const nodes = await Promise.all(reporters.map((reporter) => remoteNode(site, reporter)));
    const stop = (): Promise<void> => stopAll(site, survey.servers, say);
    return restoreKeepingOffsets(
      path,
      { nodes, services: { stop, start: () => start(site, options, io) } },
      options,
      io,
    );
  };
  return withSite(options, io, work, (): undefined => {
    io.err("Interrupted. Run the command again to go on.");
  });
}

function requireDeployed({ spec }: Site, survey: SiteFacts): void {
  const { servers, departed } = survey;
  const misplaced = checkInPlace(spec, survey);
  if (misplaced.length > 0) throw restoreError(findingsText(misplaced));
  for (const { place, facts, failure } of servers) {
    const name = placeText(place);
    if (failure?.kind === "locked") throw restoreError(`another run is working on ${name}. Wait until it ends`);
    if (failure !== undefined)
      throw restoreError(
        `the restore needs every server, and ${name} can't be read: ${failure.detail || failure.kind}`,
      );
    const services = spec.nodes.filter(({ id }) => id === place.id).flatMap(servicesOf);
    if (!services.every((service) => unitOf(facts, service).isLoaded))
      throw restoreError(`${name} is not fully deployed. Run odradek deploy first`);
    if (isBelowFloor(facts?.release))
      throw restoreError(
        `${name} has Odradek ${facts?.release?.version}, and the restore needs ${FLOOR} or later. Run odradek deploy first`,
      );
    const [missing] = facts === undefined ? [] : missingOwnerFiles(facts);
    if (missing !== undefined) throw restoreError(`${name} lacks ${missing.path}. Run odradek deploy first`);
  }
  if (departed[0] !== undefined)
    throw restoreError(
      `${placeText(departed[0].place)} is in the cluster, but not in ${spec.file}. Run odradek deploy first`,
    );
}

async function remoteNode({ fleet, spec }: Site, { visit, service, words }: Reporter): Promise<RestoreNode> {
  const machine = placeText(visit.place);
  const ssh = await fleet.login(visit.place);
  const variables = Buffer.from(recoverInput(await serviceEnvironment(ssh, spec, service)));
  const script = recoverScript(spec, [...words, "--restore-step"]);
  const take: RestoreNode["take"] = async (step, body) => {
    async function* input(): AsyncGenerator<Buffer> {
      yield variables;
      yield* encodeStep(step, body);
    }
    fleet.checkLocks();
    const output = await ssh.runFed(script, input(), STEP_MS_MAX).catch((error: unknown) => {
      if (errorCode(error) !== "ERR_REMOTE" && errorCode(error) !== "ERR_SSH") throw error;
      throw restoreError(`${machine}: ${toError(error).message}`);
    });
    // A login may print lines of its own first.
    return JSON.parse(output.trimEnd().split("\n").at(-1) ?? "") as StepResult;
  };
  return { machine, take };
}

async function start(given: Site, options: Options, io: AdminIo): Promise<void> {
  const survey = await surveySite(given, { locks: false });
  const site = asFound(await withBrokerLogin(given, survey.servers), survey.servers);
  const ids = site.spec.nodes.map(({ id }) => id);
  await new Executor(site, {
    timeoutMs: options.timeout,
    source: undefined,
    moveReplicas: (current, step) => moveReplicas(current, step, options, io),
    say: humanOutput(options, io),
  }).run(planRestart(site.spec, survey, ids).filter(({ kind }) => kind !== "roll"));
  await awaitRegistries(site, options.timeout, io);
}

/** They start with the brokers, and listen once they have read the restored schemas. */
async function awaitRegistries(site: Site, timeoutMs: number, io: AdminIo): Promise<void> {
  const { clock, timers } = site.host;
  const untilMs = clock.monotonicMs() + timeoutMs;
  while ((await probeRegistries(site))?.some(({ error }) => error !== undefined) === true) {
    if (clock.monotonicMs() > untilMs) return io.err("A schema registry has not started. Run odradek doctor.");
    await sleep(timers, REGISTRY_POLL_MS);
  }
}
