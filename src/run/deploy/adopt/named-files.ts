import { problem, warning, type Finding } from "../../../admin/finding.ts";
import { pushAll } from "../../../lib/collections/lists.ts";
import { JAAS_FILE_PROPERTY, jaasPathIn } from "../../../lib/java/jaas-file.ts";
import { systemProperties, type Environment } from "../../../lib/java/java-options.ts";
import type { Properties } from "../../../lib/java/properties.ts";
import { hideSecrets } from "../../../lib/text/secrets.ts";
import { ADOPTED_SERVICES, type AdoptedService, type ClusterSpec, type HostSpec } from "../cluster-file/spec.ts";
import { PROGRAM_ENTRIES, settingsPath } from "../layout.ts";
import { variablesOf } from "../node-files/units.ts";
import { on } from "../preflight/servers.ts";
import type { Fleet } from "../remote/fleet.ts";
import type { ServerFacts, SiteFacts, Visit } from "../survey/facts.ts";
import { readAs, type FoundFile } from "../survey/launch.ts";
import { checkEndedMonitoring } from "./ended-monitoring.ts";
import type { CheckedSpec } from "./keep.ts";
import { isLoginOption, kerberosFiles } from "./kerberos.ts";
import { isWrittenByDeploy } from "./original.ts";

/** The files that an adopted service's settings and unit name. They stay where they are, so it must still reach them. */

interface NamedFile {
  readonly kind: "jaas" | "store" | "kerberos" | "environment";
  readonly service: AdoptedService;
  readonly path: string;
}

/** Reads a server's file as the services' user. */
export type Read = (visit: Visit, path: string) => Promise<FoundFile>;

export function readerOf(fleet: Fleet, { user }: ClusterSpec): Read {
  return async ({ place }, path) => readAs(await fleet.login(place), user, path);
}

/** Checks those files, and plans a copy of the JAAS file for each server that lacks it. */
export async function withNamedFiles(spec: ClusterSpec, survey: SiteFacts, read: Read): Promise<CheckedSpec> {
  const checked = await Promise.all(
    spec.nodes.map(async (node, index) => {
      const visit = survey.servers[index];
      if (visit?.facts === undefined || node.adopted === undefined) return { node, findings: [] };
      const findings: Finding[] = [];
      const adopted = { ...node.adopted };
      for (const service of ADOPTED_SERVICES) {
        const kept = adopted[service];
        const runs = service === "kafka" || node.isMember;
        if (kept === undefined || !runs) continue;
        const files = namedFiles(spec, survey, node, service);
        const environment = environmentOf(spec, survey, node, service);
        pushAll(findings, checkDroppedOptions(spec, visit.facts, service, environment));
        pushAll(findings, checkOverruled(spec, service, environment));
        pushAll(findings, checkEndedMonitoring(spec, visit.facts, service));
        let jaas = "";
        for (const file of files) {
          const found = await read(visit, file.path);
          const needsCopy = file.kind === "jaas" && found === "missing";
          const copy = needsCopy ? await commonContent(survey, file.path, read) : undefined;
          if (file.kind === "jaas") adopted[service] = { ...kept, jaas: { path: file.path, copy: copy?.toString() } };
          pushAll(findings, checkFile(spec, file, copy ?? found));
          const content = copy ?? found;
          if (file.kind === "jaas" && typeof content !== "string") jaas = content.toString();
        }
        const settings = service === "kafka" ? node.settings : node.zookeeperSettings;
        for (const path of new Set(kerberosFiles(service, settings, environment, jaas).filter(mustExist)))
          pushAll(findings, checkFile(spec, { kind: "kerberos", service, path }, await read(visit, path)));
      }
      return { node: { ...node, adopted }, findings: on(node, findings) };
    }),
  );
  return {
    spec: { ...spec, nodes: checked.map(({ node }) => node) },
    findings: checked.flatMap(({ findings }) => findings),
  };
}

/** A leading dash makes an environment file optional, and a config provider's value is not known here. */
function mustExist(path: string): boolean {
  return /^[^-$]/.test(path);
}

export function storesIn(settings: Properties): string[] {
  return [...settings.values()].filter(({ key }) => /store\.location$/i.test(key)).map(({ value }) => value.trim());
}

export function isInHome(path: string): boolean {
  return /^\/(?:home|root)\//.test(path);
}

function namedFiles(spec: ClusterSpec, survey: SiteFacts, node: HostSpec, service: AdoptedService): NamedFile[] {
  const settings = service === "kafka" ? node.settings : node.zookeeperSettings;
  const jaas = jaasPathIn(environmentOf(spec, survey, node, service));
  const named = (kind: NamedFile["kind"], paths: readonly string[]): NamedFile[] =>
    [...new Set(paths)].filter(mustExist).map((path) => ({ kind, service, path }));
  return [
    ...named("jaas", jaas === undefined ? [] : [jaas]),
    ...named("store", storesIn(settings)),
    ...named("environment", node.adopted?.[service]?.original.environmentFiles ?? []),
  ];
}

/** The variables that the service will have. In systemd, drop-ins and environment files win over the unit's own variables. */
export function environmentOf(
  spec: ClusterSpec,
  { servers }: SiteFacts,
  node: HostSpec,
  service: AdoptedService,
): Environment {
  const ownFirst = [...servers.filter(({ place }) => place.id === node.id), ...servers];
  const [launch] = ownFirst.flatMap(({ facts }) => facts?.launches?.[service] ?? []);
  const fromFiles = spec.unset?.includes("EnvironmentFile") === true ? {} : launch?.fileVariables;
  return { ...Object.fromEntries(variablesOf(spec, node, service)), ...launch?.dropInVariables, ...fromFiles };
}

/** Undefined unless the servers that have the file all have the same. */
async function commonContent({ servers, departed }: SiteFacts, path: string, read: Read): Promise<Buffer | undefined> {
  const reachable = [...servers, ...departed].filter(({ facts }) => facts !== undefined);
  const found = await Promise.all(reachable.map((visit) => read(visit, path)));
  const [first, ...others] = found.filter((one) => typeof one !== "string");
  return others.every((other) => first?.equals(other)) ? first : undefined;
}

/** Many installations set Java options in a start script, which deploy replaces. */
function checkDroppedOptions(
  spec: ClusterSpec,
  facts: ServerFacts,
  service: AdoptedService,
  wanted: Environment,
): Finding[] {
  const launch = facts.launches?.[service];
  const isAdopted = isWrittenByDeploy(facts.files.get(settingsPath(spec, service))?.toString() ?? "");
  if (launch === undefined || isAdopted) return [];
  const decided = [...systemProperties(wanted).map(({ name }) => name), ...(spec.unset ?? [])];
  const dropped = systemProperties(launch.environment)
    .filter(({ name, value }) => isLoginOption(name) || launch.scriptOptions.includes(`-D${name}=${value}`))
    .filter(({ name }) => !decided.includes(name));
  return dropped.map(({ name, value }) =>
    problem(
      "option-dropped",
      `${service}.service runs with ${hideSecrets(`-D${name}=${value}`)}, and would start without it.`,
      `Add it to KAFKA_OPTS under environment.${service} in ${spec.file}. To drop it, list ${name} under unset.`,
    ),
  );
}

function checkOverruled(spec: ClusterSpec, service: AdoptedService, effective: Environment): Finding[] {
  const overruled = [...spec.environment[service]].filter(([name, value]) => effective[name] !== value);
  return overruled.map(([name]) =>
    warning(
      "variable-overruled",
      `${name} in ${spec.file} has no effect, because a drop-in or an environment file of ${service}.service also sets it.`,
      `Remove it there. "systemctl cat ${service}" names those files.`,
    ),
  );
}

function checkFile(spec: ClusterSpec, { kind, service, path }: NamedFile, found: FoundFile): Finding[] {
  const refuse = (what: string, fix: string): Finding[] => [
    problem("named-file", `${service}.service needs ${path}, ${what}.`, fix),
  ];
  const { install } = spec.paths;
  const place = {
    jaas: spec.file,
    store: spec.file,
    kerberos: "its JAAS entry or Java option",
    environment: "the unit",
  }[kind];
  const move = `Copy it to ${install}/config, and give the new path in ${place}.`;
  if (!path.startsWith("/")) return refuse("which is a relative path", `Give its full path in ${place}.`);
  if (PROGRAM_ENTRIES.some((entry) => path.startsWith(`${install}/${entry}/`)))
    return refuse("which is among the programs that deploy replaces", move);
  if (found === "missing") return refuse("which does not exist", "Put it there, as on the other servers.");
  // systemd reads that one itself.
  if (kind === "environment") return [];
  if (isInHome(path)) return refuse("but deploy's units hide the home directories", move);
  if (found === "denied")
    return refuse(`which ${spec.user} can't read`, `Let that user read it, or change user in ${spec.file}.`);
  return [];
}

/** For the checks that look for Java options in the cluster file's KAFKA_OPTS. */
export function withKeptOptions(spec: ClusterSpec): ClusterSpec {
  const environment = { ...spec.environment };
  for (const service of ADOPTED_SERVICES) {
    const node = spec.nodes.find(({ adopted }) => adopted?.[service] !== undefined);
    if (node === undefined) continue;
    const variables = variablesOf(spec, node, service);
    const jaas = node.adopted?.[service]?.jaas;
    if (jaas !== undefined)
      variables.set("KAFKA_OPTS", `${variables.get("KAFKA_OPTS") ?? ""} -D${JAAS_FILE_PROPERTY}=${jaas.path}`);
    environment[service] = variables;
  }
  return { ...spec, environment };
}
