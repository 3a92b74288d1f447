import { Readable } from "node:stream";
import { isDeepStrictEqual } from "node:util";
import type { CheckResult } from "../../admin/finding.ts";
import { brokersOf, FURTHER_BROKERS, hostOfBroker, numberOf } from "../../run/deploy/cluster-file/brokers.ts";
import { myIdOf, type Service } from "../../run/deploy/cluster-file/spec.ts";
import { haveAllMoved, isOutdated } from "../../run/deploy/identity/identify.ts";
import { withPresentMembers } from "../../run/deploy/identity/present-members.ts";
import { hasData } from "../../run/deploy/identity/stored-data.ts";
import { ALL_SERVICES, settingsPath, STEP_SECONDS_MAX } from "../../run/deploy/layout.ts";
import { placeText } from "../../run/deploy/remote/fleet.ts";
import { all, changeServer, Executor } from "../../run/deploy/roll/execute.ts";
import { haltScript, recoverInput, recoverScript } from "../../run/deploy/roll/scripts.ts";
import { serviceEnvironment } from "../../run/deploy/survey/environment.ts";
import { servicesOn, unitOf, type SiteFacts, type Visit } from "../../run/deploy/survey/facts.ts";
import { surveySite, type Site } from "../../run/deploy/survey/survey.ts";
import { must } from "../../lib/assert.ts";
import { errorCode, toError } from "../../lib/error.ts";
import { counted } from "../../lib/text/wording.ts";
import { changesMember, needsStop, type Order, type Plan } from "../../disaster-recovery/recover/orders.ts";
import { parseReports, refusal, type Report } from "../../disaster-recovery/recover/report.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { requireConsent } from "../io/consent.ts";
import { choicesOf, planWithBackup, present, type RecoverOptions } from "../recover/dialogue.ts";
import { requireLocalCopy } from "./backup-host.ts";
import { prepareDeploy } from "./deploy.ts";
import { userDownloads } from "./downloads.ts";
import { moveReplicas } from "./move-replicas.ts";
import { reportingServers, requireAllServers, requireRightServers } from "./recover-checks.ts";
import type { PlanOptions, Prepared } from "./run-plan.ts";
import { findingsOf, findingsText, humanOutput, withSite } from "./session.ts";
import { checkResponders } from "../../run/deploy/preflight/responders.ts";

/** `recover -f`: the servers report and carry out orders over ssh, and a deploy then starts them. */

type Options = RecoverOptions & PlanOptions;

const TIMEOUT_MS = STEP_SECONDS_MAX * 1000;

export function recover(options: Options, io: AdminIo): Promise<number> {
  const { lost = [] } = options;
  const say = humanOutput(options, io);
  const work = async (given: Site): Promise<number> => {
    const { file, engine, nodes } = given.spec;
    if (engine !== "odradek")
      throw refusal(
        `${file} has engine: ${engine}, so the servers lack this command. See docs/reference/backup.md#details-of-a-recovery`,
      );
    if (options.backup !== undefined) await requireLocalCopy(given, options.backup);
    io.err(`Contacting ${counted(nodes.length, "server")}`);
    const survey = await surveySite(given, { locks: options.plan !== true });
    const site = withPresentMembers(given, survey.servers);
    const { spec, host } = site;
    requireRightServers(spec, survey);
    for (const { message } of checkResponders(survey)) io.err(message);
    const servers = reportingServers(spec, survey, lost);
    const reporters = servers.flatMap((visit) => reportersOn(site, visit));
    const roster = brokersOf(spec).map(({ id }) => id);
    const hostOf = spec.sharesHosts === true ? hostOfBroker : undefined;
    const makePlan = async (): Promise<Plan> => {
      const reports = await readReports(site, survey, reporters, io.err);
      return planWithBackup(host, options, {
        ...choicesOf(options),
        reports,
        roster,
        memberOnlyHosts: nodes.filter(({ brokers }) => brokers === 0).map(({ id }) => id),
        hostOf,
        wallMs: host.clock.wallMs(),
      });
    };
    const carryOut = ({ orders }: Plan): Promise<void> => carryOutOrders(site, reporters, orders, say);
    const ask = (): Promise<void> => requireConsent("Carry out this plan?", options);
    const plan = await makePlan();
    if (!needsStop(plan)) {
      const advice = adviceAfter(plan, site, survey);
      return present({ ...plan, advice, hasChanges: plan.orders.length > 0 }, options, io, () =>
        ask().then(() => carryOut(plan)),
      );
    }

    requireAllServers(spec, survey, lost);
    io.err("Checking that the servers can be deployed");
    const prepare = (found: SiteFacts): Promise<Prepared> =>
      prepareDeploy(site, { locks: false, downloads: userDownloads(io) }, { ...found, isRecovered: true });
    // The recovery itself resolves what is left out.
    requireNoProblem(
      (await prepare(survey)).checks.filter(({ name }) => name !== "changes"),
      "cluster-id-mismatch",
    );
    const steps = [
      "Stop all brokers and members.",
      ...plan.steps,
      `Deploy ${spec.file}, which sets up empty servers and starts all.`,
    ];
    return present({ ...plan, steps, hasChanges: true }, options, io, async () => {
      await ask();
      await stopAll(site, servers, say);
      // Brokers go on taking records without ZooKeeper, so only now are the ends of their logs final.
      const final = await makePlan();
      const areLossesAccepted = options.yes === true || isDeepStrictEqual(final.losses, plan.losses);
      if (final.kind !== plan.kind || !areLossesAccepted)
        throw refusal("the servers are stopped, and what would be lost has changed meanwhile. Run the command again");
      for (const loss of new Set(final.losses).difference(new Set(plan.losses))) say(`Also lost: ${loss}`);
      for (const step of new Set(final.advice).difference(new Set(plan.advice))) say(`Also afterwards: ${step}`);
      say("Writing ZooKeeper's data");
      await carryOut(final);
      say(`Deploying ${spec.file}`);
      await start(await prepare(await surveySite(site, { locks: false })), options, io);
    });
  };
  return withSite(options, io, work, (): undefined => {
    io.err("Interrupted. Run the command again to go on.");
  });
}

function adviceAfter({ advice }: Plan, { spec }: Site, survey: SiteFacts): readonly string[] {
  if (haveAllMoved(survey))
    return [
      `The servers have new addresses. Run "odradek deploy -f ${spec.file} --allow-downtime" to start them there.`,
    ];
  const isWhole = survey.cluster.brokers.size >= brokersOf(spec).length;
  return isWhole ? advice : [...advice, "Run odradek deploy to start or replace what is down."];
}

async function stopAll(site: Site, servers: readonly Visit[], say: Say): Promise<void> {
  say("Stopping all brokers and members");
  for (const service of ALL_SERVICES.toReversed()) {
    const having = servers.filter(({ facts }) => servicesOn(facts).includes(service));
    await all(having.map(({ place }) => changeServer(site, place, "stopping", haltScript(site.spec, service))));
  }
}

async function start({ site, checks, plan, source, security }: Prepared, options: Options, io: AdminIo): Promise<void> {
  requireNoProblem(checks);
  security?.begin();
  await new Executor(site, {
    timeoutMs: options.timeout,
    waitsForCopies: options.isTimeoutGiven !== true,
    source,
    moveReplicas: (current, step) => moveReplicas(current, step, options, io),
    say: humanOutput(options, io),
  }).run(plan());
  await security?.finish();
}

function requireNoProblem(checks: readonly CheckResult[], excused?: string): void {
  const problems = findingsOf(checks).filter(({ severity, code }) => severity === "problem" && code !== excused);
  if (problems.length > 0) throw refusal(`the servers can't be deployed: ${findingsText(problems)}`);
}

/** A server's own `odradek recover`, with the arguments that name the files of one broker and any member. */
interface Reporter {
  readonly visit: Visit;
  /** The command gets the environment of this service. */
  readonly service: Service;
  readonly words: readonly string[];
}

function reportersOn(site: Site, visit: Visit): Reporter[] {
  const { spec } = site;
  const { place, facts } = visit;
  const { brokers = 1 } = spec.nodes.find(({ id }) => id === place.id) ?? {};
  const found = FURTHER_BROKERS.filter((service) => facts?.files.has(settingsPath(spec, service)));
  const surplus = ["kafka" as const, ...found].findLast(
    (service) => numberOf(service) > brokers && unitOf(facts, service).isLoaded,
  );
  if (surplus !== undefined)
    throw refusal(
      `${placeText(place)} has more brokers than ${spec.file} says. ` +
        `Give it "brokers: ${numberOf(surplus)}" until the cluster has recovered`,
    );
  const further = found
    .filter((service) => numberOf(service) <= brokers)
    .map((service) => ({ visit, service, words: ["--server-config", settingsPath(spec, service)] }));
  const hasBroker = facts?.files.has(settingsPath(spec, "kafka")) === true;
  return [{ visit, service: hasBroker ? "kafka" : "zookeeper", words: nodeArguments(site, visit) }, ...further];
}

function nodeArguments({ spec }: Site, { place, facts }: Visit): string[] {
  const [broker, member] = [settingsPath(spec, "kafka"), settingsPath(spec, "zookeeper")];
  const isMember = spec.nodes.some((node) => node.id === place.id && node.isMember);
  if (!isMember && facts?.units.zookeeper.isLoaded === true && hasData(facts, "zookeeper"))
    throw refusal(
      `${placeText(place)} is a ZooKeeper member. Give it "zookeeper: true" in ${spec.file} until the cluster has recovered`,
    );
  return [
    ...(facts?.files.has(broker) === true ? ["--server-config", broker] : []),
    ...(facts?.files.has(member) === true && isMember
      ? ["--zookeeper-config", member, "--myid", String(myIdOf(spec, place.id))]
      : []),
  ];
}

type Say = (line: string) => void;

/** The new metadata is written before any other data is given up. Then the servers work in parallel. */
async function carryOutOrders(
  site: Site,
  reporters: readonly Reporter[],
  orders: readonly Order[],
  say: Say,
): Promise<void> {
  const reporterOf = ({ server }: Order): Reporter => must(reporters[server], "server");
  let doneCount = 0;
  const inTurn = async (list: readonly Order[]): Promise<void> => {
    for (const order of list) {
      const reporter = reporterOf(order);
      const { place } = reporter.visit;
      const script = recoverScript(site.spec, [...reporter.words, "--carry-out"], {
        writesMember: changesMember(order),
      });
      const input = await inputFor(site, reporter, JSON.stringify(order));
      await changeServer(site, place, "the recovery", script, { input, timeoutMs: TIMEOUT_MS });
      say(`  ${placeText(place)}: change ${++doneCount} of ${orders.length} is done`);
    }
  };
  await inTurn(orders.filter(({ kind }) => kind === "write-metadata"));
  const others = orders.filter(({ kind }) => kind !== "write-metadata");
  const visits = [...new Set(reporters.map(({ visit }) => visit))];
  await all(visits.map((visit) => inTurn(others.filter((order) => reporterOf(order).visit === visit))));
}

async function inputFor({ fleet, spec }: Site, { visit, service }: Reporter, text?: string): Promise<Readable> {
  const environment = await serviceEnvironment(await fleet.login(visit.place), spec, service);
  return Readable.from([recoverInput(environment, text)]);
}

function readReports(site: Site, survey: SiteFacts, reporters: readonly Reporter[], say: Say): Promise<Report[]> {
  say("Reading the servers' data");
  let doneCount = 0;
  return Promise.all(
    reporters.map(async (reporter) => {
      const report = await reportOf(site, reporter, isOutdated(survey, reporter.visit));
      say(`  ${placeText(reporter.visit.place)}: read (${++doneCount} of ${reporters.length})`);
      return report;
    }),
  );
}

async function reportOf(site: Site, reporter: Reporter, isOffline: boolean): Promise<Report> {
  const { visit, words } = reporter;
  const name = placeText(visit.place);
  const script = recoverScript(site.spec, [...words, "--report"], { isOffline });
  const ssh = await site.fleet.login(visit.place);
  const input = await inputFor(site, reporter);
  const output = await ssh.run(script, { input, timeoutMs: TIMEOUT_MS }).catch((error: unknown) => {
    if (errorCode(error) !== "ERR_REMOTE") throw error;
    throw refusal(`failed to read ${name}: ${toError(error).message}`);
  });
  // A login may print lines of its own first.
  return must(parseReports(output.trimEnd().split("\n").at(-1) ?? "", `the output of ${name}`)[0], "report");
}
