import process from "node:process";
import type { Command } from "commander";
import { newerAclLines } from "../../../admin/acls.ts";
import { harmLines, surveyHarm, type Harm, type TopicChange } from "../../../admin/harm.ts";
import { isOwned, isReservedTopic, type Declared } from "../../../apply/declared.ts";
import { isStreamsTopic } from "../../../kafka/protocol/streams-topics.ts";
import { executeSteps } from "../../../apply/execute.ts";
import { loadDeclared, readPassword } from "../../../apply/load.ts";
import { prepareApply, type ApplyChoices } from "../../../apply/prepare.ts";
import { stepText, type Plan, type Step } from "../../../apply/steps.ts";
import { isUnsupported, SECTIONS, surveyCluster } from "../../../apply/survey.ts";
import { topicNameProblem } from "../../../kafka/protocol/topic-name.ts";
import { errorCode, UsageError } from "../../../lib/error.ts";
import { counted, someOf } from "../../../lib/text/wording.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { printAdvice } from "../../io/advice.ts";
import { ExitCode } from "../../io/command-io.ts";
import { requireConsent } from "../../io/consent.ts";
import { DRY_RUN_NOTE, dryRunOption, withDryRun, type DryRunOptions } from "../../options/dry-run.ts";
import { clusterCommand, collect, withCluster, type ClusterOptions, type RunAdmin } from "../cluster-command.ts";
import { addMoveOptions, reachGoal, type MoveOptions } from "../maintenance/moves.ts";

type ApplyOptions = ApplyChoices & MoveOptions & DryRunOptions & { readonly yes?: boolean };

const EXIT_DIFFERS = 3;
const KEYS_WARNING =
  "Partitions cannot be removed later, and records with the same key may go to a different partition from now on.";

async function applyCommand(file: string, options: ApplyOptions, io: AdminIo): Promise<number> {
  const declared = await loadDeclared(io.host.disk, file);
  checkPrune(file, declared, options);
  return withCluster(options, io, async (admin) => {
    const plan = await prepareApply(admin, declared, options);
    const { steps, obstacles, skipped } = plan;
    const passwords = await readPasswords(plan, declared, options, io);
    const harms = await surveyHarm(admin, steps.flatMap(topicChangeOf));
    printPlan(plan, harms, options, io);
    if (obstacles.length > 0) return ExitCode.failed;
    if (steps.length === 0 && skipped.length === 0) {
      io.err(`the cluster matches ${file}`);
      return ExitCode.ok;
    }
    if (options.dryRun === true) {
      io.err(DRY_RUN_NOTE);
      return EXIT_DIFFERS;
    }
    if (steps.length > 0) await requireConsent(`Make ${counted(steps.length, "change")}?`, options);
    await executeSteps(admin, steps, { passwords, reach: (goal) => reachGoal(admin, goal, options, io) });
    io.err(`made ${counted(steps.length, "change")}`);
    return skipped.length === 0 ? ExitCode.ok : ExitCode.failed;
  });
}

function checkPrune(file: string, declared: Declared, { prune, deleteTopic = [] }: ApplyOptions): void {
  if (prune === true && declared.owns.length === 0)
    throw new UsageError(
      `--prune removes only what ${file} owns: add a line such as owns: [shop.], or owns: "*" for all`,
    );
  for (const name of deleteTopic) {
    const refusal = (problem: string): UsageError => new UsageError(`--delete-topic ${name}: ${problem}`);
    if (prune !== true) throw refusal("this needs --prune");
    if (topicNameProblem(name) !== undefined)
      throw refusal("give the name of one topic, and repeat the option for more");
    if (isReservedTopic(name)) throw refusal("the cluster manages this topic by itself");
    if (!isOwned(declared, name)) throw refusal(`${file} does not own this topic`);
    if (declared.topics.some((topic) => topic.name === name)) throw refusal(`first remove the topic from ${file}`);
  }
}

/** Adds to the plan what is missing. A dry run needs no secrets, because it may run for anybody's pull request. */
async function readPasswords(
  plan: Plan,
  declared: Declared,
  { dryRun }: DryRunOptions,
  io: AdminIo,
): Promise<Map<string, string>> {
  const needed = new Set(plan.steps.flatMap((step) => ("user" in step ? [step.user] : [])));
  const passwords = new Map<string, string>();
  const unused: string[] = [];
  for (const user of declared.users) {
    const password = await readPassword(io.host.disk, process.env, user);
    if (typeof password === "string") {
      if (needed.has(user)) passwords.set(user.name, password);
      else unused.push(user.name);
    } else if (needed.has(user)) {
      const text = `${user.place}: user ${user.name} needs a password: ${password.problem}`;
      if (dryRun === true) plan.notes.push(text);
      else plan.obstacles.push({ text });
    }
  }
  if (unused.length > 0)
    plan.notes.push(`existing users keep their passwords (${someOf(unused)}): odradek users set-password changes one`);
  return passwords;
}

function topicChangeOf(step: Step): TopicChange[] {
  if (step.kind === "delete-topic") return [{ kind: "delete", topic: step.name }];
  if (step.kind !== "configure-topic") return [];
  const set = new Map(step.changes.flatMap(({ key, to }) => (to === undefined ? [] : [[key, to] as const])));
  const unset = step.changes.filter(({ to }) => to === undefined).map(({ key }) => key);
  return [{ kind: "configs", topic: step.name, set, unset }];
}

function printPlan(plan: Plan, harms: readonly Harm[], options: ApplyOptions, io: AdminIo): void {
  const { skipped, notes } = plan;
  const byTopic = new Map(harms.map((harm) => [harm.topic, harm]));
  const steps = plan.steps.map((step) => {
    const harm = byTopic.get(topicChangeOf(step)[0]?.topic ?? "");
    const warnings = step.kind === "add-partitions" ? [KEYS_WARNING] : harm === undefined ? [] : harmLines(harm);
    return { kind: step.kind, text: stepText(step), warnings, harm };
  });
  const obstacles = plan.obstacles.map(({ text }) => text);
  if (options.json === true) io.out(JSON.stringify(withDryRun({ steps, obstacles, skipped, notes }, options)));
  else
    for (const { text, warnings } of steps) {
      io.out(text);
      for (const warning of warnings) io.out(`  ${warning}`);
    }
  for (const note of notes) io.err(`note: ${note}`);
  for (const line of [...skipped, ...obstacles]) io.err(line);
  if (obstacles.length > 0) io.err("nothing was changed");
  printAdvice(
    io,
    plan.obstacles.map(({ code }) => code),
  );
}

/** Exits with 1 if the file lacks something that the cluster has. */
async function exportCommand(options: ClusterOptions & { readonly schema?: boolean }, io: AdminIo): Promise<number> {
  const { formatSurvey, jsonSchema } = await import("../../../apply/file/text.ts");
  if (options.schema === true) {
    io.data(jsonSchema());
    return ExitCode.ok;
  }
  const scope = { hasTopic: () => true, sections: SECTIONS };
  const survey = await withCluster(options, io, (admin) => surveyCluster(admin, scope));
  const { text, omissions } = formatSurvey(survey, options.json === true ? "json" : "yaml");
  io.data(text);
  const streams = survey.topics.map(({ name }) => name).filter(isStreamsTopic);
  if (streams.length > 0) io.err(`note: Kafka Streams manages these topics, so they are left out: ${someOf(streams)}`);
  for (const line of newerAclLines(survey.newerAcls)) io.err(`note: ${line}`);
  const denials = [...survey.refused].filter(([, error]) => !isUnsupported(error));
  const lacking = [...omissions, ...denials.map(([section, { message }]) => `the ${section}: ${message}`)];
  for (const line of lacking) io.err(`the file lacks ${line}`);
  printAdvice(io, [...survey.topics.map(({ problem }) => problem), ...survey.refused.values()].map(errorCode));
  return lacking.length === 0 ? ExitCode.ok : ExitCode.failed;
}

export function addApply(program: Command, directory: string, run: RunAdmin): void {
  const description = "make a cluster match a YAML file of topics, users, ACLs and quotas";
  const apply = clusterCommand(program, "apply <file>", description, directory)
    .option("--prune", "also remove what the file omits, within the prefixes that it owns")
    .option("--delete-topic <name>", "let --prune delete this compacted or Kafka Streams topic (repeatable)", collect)
    .option("--allow-open", "let --prune remove a resource's last ACL where everybody may then use it");
  addMoveOptions(apply)
    .option("--yes", "do not ask")
    .addOption(dryRunOption())
    .addHelpText("after", `\nA dry run exits with ${EXIT_DIFFERS} if the cluster differs from the file.`)
    .action((file: string, options: ApplyOptions) => run((io) => applyCommand(file, options, io)));
  clusterCommand(program, "export", "print a cluster's topics, users, ACLs and quotas as a file for apply", directory)
    .option("--schema", "print the file's JSON Schema instead, for editors")
    .action((options: ClusterOptions) => run((io) => exportCommand(options, io)));
}
