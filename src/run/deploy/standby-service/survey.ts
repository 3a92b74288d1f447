import { readStandbyRecords, type StandbyRecord } from "../../../kafka/znodes/standby.ts";
import { ZooKeeperSession } from "../../../kafka/znodes/zookeeper-session.ts";
import { must } from "../../../lib/assert.ts";
import { isOperational, toError } from "../../../lib/error.ts";
import type { ClusterSpec, HostSpec, StandbySpec } from "../cluster-file/spec.ts";
import type { DirectoryHost } from "../companions/directory.ts";
import { FILE_BYTES_MAX, sourceLoginDirectory } from "../layout.ts";
import { ask, textOf, type Answers } from "../remote/ask.ts";
import { bash, type Script } from "../remote/script.ts";
import { userPaths } from "../remote/user-paths.ts";
import { withEnsemble } from "../security/znodes.ts";
import { isServing, type ServerFacts, type SiteFacts, type Visit } from "../survey/facts.ts";
import { surveyDirectories } from "../survey/server.ts";
import type { Site } from "../survey/survey.ts";
import { addressesIn, LOGIN_FILE, type FollowedSource, type LoginFiles } from "./source.ts";

export interface StandbySurvey {
  /** "new" until a follower has tied the cluster to its directory, and "unknown" if ZooKeeper can't be read. */
  readonly state: StandbyRecord["state"] | "new" | "unknown";
  /** Undefined without the section, or if the host can't be read. */
  readonly host: FollowerHost | undefined;
}

export interface FollowerHost extends DirectoryHost {
  readonly standby: StandbySpec;
  /** Whether the directory is the one through which the cluster follows. */
  readonly hasCuts: boolean;
  readonly installedLogin: LoginFiles;
  /** With a `sourceError`, this is what the host already has, if anything. */
  readonly source: FollowedSource | undefined;
  readonly sourceError: string | undefined;
}

type ReadSource = (installed: LoginFiles) => Promise<FollowedSource>;

const LOGIN_KEY = "login/";

export function followerNode({ nodes, standby }: ClusterSpec): HostSpec {
  return must(
    nodes.find(({ id }) => id === standby?.hostId),
    "the follower's host",
  );
}

export function hasFollower(facts: ServerFacts | undefined): boolean {
  return facts?.follower?.isForeign === false;
}

export function serversWithFollower({ servers, departed }: SiteFacts): Visit[] {
  return [...servers, ...departed].filter(({ facts }) => hasFollower(facts));
}

/** Undefined for a cluster that neither has a follower nor is to get one. */
export async function surveyStandby(
  site: Site,
  survey: SiteFacts,
  readSource: ReadSource,
): Promise<StandbySurvey | undefined> {
  if (site.spec.standby === undefined && serversWithFollower(survey).length === 0) return undefined;
  const { state, backup } = await readState(site, survey);
  return { state, host: await surveyHost(site, survey, backup, readSource) };
}

async function readState(
  site: Site,
  { servers, cluster }: SiteFacts,
): Promise<{ state: StandbySurvey["state"]; backup?: string }> {
  if (!servers.some(({ place }) => isServing(cluster, place))) return { state: "unknown" };
  try {
    const records = await withEnsemble(site, (client) => new ZooKeeperSession(client).run(readStandbyRecords()));
    // The service follows a whole cluster. Moves of single topics have followers of their own.
    const record = records.find(({ topics }) => topics === undefined);
    return record?.hasCut === true ? { state: record.state, backup: record.id } : { state: "new" };
  } catch (error) {
    if (!isOperational(error)) throw error;
    return { state: "unknown" };
  }
}

async function surveyHost(
  { spec, fleet }: Site,
  { servers }: SiteFacts,
  backupId: string | undefined,
  readSource: ReadSource,
): Promise<FollowerHost | undefined> {
  const { standby } = spec;
  const facts = servers.find(({ place }) => place.id === standby?.hostId)?.facts;
  if (standby === undefined || facts === undefined) return undefined;
  const node = followerNode(spec);
  const ssh = await fleet.login(node);
  const [answers, [directory]] = await Promise.all([
    ask(ssh, questions(spec, standby, backupId)),
    surveyDirectories(ssh, spec, [standby.directory]),
  ]);
  const installedLogin = loginIn(answers);
  return {
    standby,
    node,
    facts,
    directory: must(directory, "the follower's directory"),
    otherEntry: answers.has("manifest") ? undefined : textOf(answers, "entry") || undefined,
    isWritable: answers.has("writable"),
    hasCuts: backupId !== undefined && answers.has("cuts"),
    installedLogin,
    ...(await findSource(readSource, facts.follower?.unit, installedLogin)),
  };
}

function questions(spec: ClusterSpec, { directory }: StandbySpec, backupId = ""): Script {
  return bash`
    ${userPaths(spec)}
    say entry inside ${directory} find . -mindepth 1 -maxdepth 1 ! -name lost+found -printf %f -quit
    say manifest inside ${directory} test -f backup.json
    say cuts inside ${directory} grep -qF -e ${backupId} backup.json
    say writable can_write ${spec.user} ${directory}
    for path in ${sourceLoginDirectory(spec)}/*; do say ${LOGIN_KEY}"\${path##*/}" read_file "$path" ${FILE_BYTES_MAX}; done`;
}

function loginIn(answers: Answers): LoginFiles {
  const files = [...answers].filter(([key]) => key.startsWith(LOGIN_KEY));
  return new Map(files.map(([key, content]) => [key.slice(LOGIN_KEY.length), content]));
}

/** The source's files may have been lost with its site. */
async function findSource(
  readSource: ReadSource,
  unit: string | undefined,
  files: LoginFiles,
): Promise<Pick<FollowerHost, "source" | "sourceError">> {
  try {
    return { source: await readSource(files), sourceError: undefined };
  } catch (error) {
    if (!isOperational(error)) throw error;
    const addresses = files.has(LOGIN_FILE) ? addressesIn(unit) : undefined;
    return { source: addresses && { ...addresses, files }, sourceError: toError(error).message };
  }
}
