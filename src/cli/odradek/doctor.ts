import { diagnose } from "../../admin/doctor/diagnose.ts";
import type { Facts } from "../../admin/doctor/facts.ts";
import { servicesOf } from "../../admin/doctor/finding.ts";
import { surveyCluster } from "../../admin/doctor/survey.ts";
import type { Host } from "../../host/host.ts";
import type { AdminIo } from "../admin-session.ts";
import { nodeFacts } from "../doctor/node-facts.ts";
import { loadNode, localNodeFiles, targetOf } from "../doctor/node-files.ts";
import { reportLines } from "../doctor/report.ts";
import { overridesOf, serverUnits, unitsOf } from "../doctor/systemd.ts";
import { ExitCode } from "./io.ts";
import { subjectOf, type Subject, type SubjectOptions } from "./subject.ts";

export interface DoctorOptions extends SubjectOptions {
  readonly json?: boolean;
  readonly timeout: number;
}

/** Exits with 1 if there is a problem. Warnings alone do not count. */
export async function doctor(options: DoctorOptions, io: AdminIo): Promise<number> {
  const facts = await gather(await subjectOf(options, io.host), io.host, options.timeout);
  const checks = diagnose(facts);
  const findings = checks.flatMap((check) => check.findings.map((finding) => ({ check: check.name, ...finding })));
  const ok = findings.every(({ severity }) => severity !== "problem");
  if (options.json === true) {
    const files = servicesOf(facts).map(({ file }) => file);
    const skipped = checks.flatMap(({ name, skipped: reason }) =>
      reason === undefined ? [] : { check: name, reason },
    );
    io.out(JSON.stringify({ ok, files, findings, skipped }));
  } else for (const line of reportLines(facts, checks)) io.out(line);
  return ok ? ExitCode.ok : ExitCode.failed;
}

async function gather(subject: Subject, host: Host, timeoutMs: number): Promise<Facts> {
  const options = { timeoutMs, thorough: true };
  if (subject.kind === "remote") return { nodes: [], cluster: await surveyCluster(host, subject.target, options) };
  const isLocal = subject.kind === "local";
  const units = isLocal ? undefined : await serverUnits();
  const loaded = await Promise.all(
    (isLocal ? await localNodeFiles(subject.directory) : [subject.files]).map(async (files) => {
      const [unit] = files.server === undefined ? [] : await unitsOf(units ?? [], files.server);
      return loadNode(host, files, unit && overridesOf(unit));
    }),
  );
  const target = targetOf(loaded);
  const [nodes, cluster] = await Promise.all([
    Promise.all(loaded.map((node) => nodeFacts({ host, timeoutMs, units }, node, isLocal))),
    target && surveyCluster(host, target, options),
  ]);
  return { nodes, cluster };
}
