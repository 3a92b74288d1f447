import { surveyApplicationsOf } from "../../../admin/applications/survey.ts";
import { diagnose } from "../../../admin/doctor/diagnose.ts";
import { servicesOf, type Facts } from "../../../admin/doctor/facts.ts";
import { serviceBuilds } from "../../../admin/health/builds.ts";
import type { ClusterFacts } from "../../../admin/health/facts.ts";
import { surveyCluster } from "../../../admin/health/survey.ts";
import type { ClusterTarget } from "../../../admin/health/target.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { nodeFacts } from "../../doctor/node-facts.ts";
import { loadNode, localNodeFiles, targetOf, type LoadedNode } from "../../../run/node/installed/files.ts";
import { reportLines } from "../../../admin/doctor/report.ts";
import { isUnderSystemd, overridesOf, serverUnits, unitsOf } from "../../doctor/systemd.ts";
import { ExitCode } from "../../io/command-io.ts";
import { securedTarget, subjectOf, type SubjectOptions } from "../subject.ts";
import { absenceLines, expectedIn } from "../../../run/local-cluster/home.ts";
import { homeOf, type Subject } from "../../connection/subject-home.ts";

export interface DoctorOptions extends SubjectOptions {
  readonly json?: boolean;
  readonly timeout: number;
}

/** Exits with 1 if there is a problem. Warnings alone do not count. */
export async function doctor(options: DoctorOptions, io: AdminIo): Promise<number> {
  const subject = await subjectOf(options, io.host);
  const facts = await gather(subject, options, io);
  await reportStranger(subject, facts.cluster, io);
  const checks = diagnose(facts);
  const findings = checks.flatMap((check) => check.findings.map((finding) => ({ check: check.name, ...finding })));
  const ok = findings.every(({ severity }) => severity !== "problem");
  if (options.json === true) {
    const files = servicesOf(facts).map(({ file }) => file);
    const skipped = checks.flatMap(({ name, skipped: reason }) =>
      reason === undefined ? [] : { check: name, reason },
    );
    const builds = facts.cluster === undefined ? [] : serviceBuilds(facts.cluster);
    io.out(JSON.stringify({ ok, files, builds, findings, skipped, backup: facts.cluster?.backup }));
  } else for (const line of reportLines(facts, checks)) io.out(line);
  return ok ? ExitCode.ok : ExitCode.failed;
}

/** The checks go on with whatever cluster responds, because a node with another's data is a fault that they explain. */
async function reportStranger(subject: Subject, cluster: ClusterFacts | undefined, io: AdminIo): Promise<void> {
  const home = await homeOf(subject, io.host);
  if (home === undefined || cluster === undefined) return;
  const expected = expectedIn(io.host, home);
  const { clusterId, bootstrap, members } = cluster;
  const responder =
    bootstrap.find(({ error }) => error === undefined) ?? members.find(({ state }) => state.kind === "serving");
  if (clusterId === undefined || responder === undefined) return;
  const refusal = await expected.refusal(responder.address, clusterId);
  if (refusal !== undefined) for (const line of absenceLines(expected, true)) io.err(line);
}

async function gather(subject: Subject, options: DoctorOptions, io: AdminIo): Promise<Facts> {
  const { host } = io;
  const timeoutMs = options.timeout;
  const survey = async (
    target: ClusterTarget,
    nodes: readonly LoadedNode[],
  ): Promise<Pick<Facts, "cluster" | "applications">> => {
    const secured = await securedTarget(target, nodes, options, io);
    const cluster = await surveyCluster(host, secured, { timeoutMs, thorough: true, waitsForBusy: true });
    return { cluster, applications: await surveyApplicationsOf(host, cluster, secured.security, timeoutMs) };
  };
  if (subject.kind === "remote") return { nodes: [], ...(await survey(subject.target, [])) };
  const isLocal = subject.kind === "local";
  const units = isLocal ? undefined : await serverUnits();
  const loaded = await Promise.all(
    (isLocal ? await localNodeFiles(subject.directory) : [subject.files]).map(async (files) => {
      const [unit] = files.server === undefined ? [] : await unitsOf(units ?? [], files.server);
      return loadNode(host, files, unit && overridesOf(unit));
    }),
  );
  const target = targetOf(loaded);
  const [nodes, surveyed = { cluster: undefined }] = await Promise.all([
    Promise.all(loaded.map((node) => nodeFacts({ host, timeoutMs, units }, node, isLocal))),
    target && survey(target, loaded),
  ]);
  return { nodes, ...surveyed, hasSystemctlFailed: !isLocal && units === undefined && isUnderSystemd() };
}
