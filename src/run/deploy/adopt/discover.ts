import { posix } from "node:path";
import { isOperational, OperationalError, toError } from "../../../lib/error.ts";
import type { Printable } from "../../../lib/text/printable.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { settingsFile } from "../layout.ts";
import { ask, textOf } from "../remote/ask.ts";
import { bash, lines } from "../remote/script.ts";
import type { Ssh } from "../remote/ssh.ts";
import { userPaths } from "../remote/user-paths.ts";
import type { ServerDirectory } from "../survey/facts.ts";
import { installationIn, readAs, type Launch } from "../survey/launch.ts";
import { missingTools, surveyDirectories, surveyServer } from "../survey/server.ts";
import type { Site } from "../survey/survey.ts";
import { findService } from "./find-service.ts";
import { settingIn, type ExposedPath, type FoundDirectory, type FoundServer } from "./found.ts";
import { INSTALLATION, isWithin, mustMove, pathsAfter, relocationOf, usedPaths } from "./moves.ts";
import { isWrittenByDeploy } from "./original.ts";

/** Reads servers of which nothing is known, and changes nothing. */

export interface Discovery {
  readonly servers: readonly FoundServer[];
  /** A line for each server that could not be read. */
  readonly failures: readonly string[];
}

const MEASURE_SECONDS_MAX = 10;

export function refusal(message: Printable): OperationalError {
  return new OperationalError("ERR_DEPLOY", message);
}

export async function discoverAll(site: Site): Promise<Discovery> {
  const outcomes = await Promise.all(
    site.spec.nodes.map(async (node) => {
      try {
        return await discover(await site.fleet.login(node), site);
      } catch (error) {
        if (!isOperational(error)) throw error;
        return `${node.sshHost}: ${toError(error).message}`;
      }
    }),
  );
  return {
    servers: outcomes.filter((outcome) => typeof outcome !== "string"),
    failures: outcomes.filter((outcome) => typeof outcome === "string"),
  };
}

async function discover(ssh: Ssh, { spec: given, host }: Site): Promise<FoundServer> {
  const missing = await missingTools(ssh);
  if (missing.length > 0) throw refusal(`it lacks ${missing.join(", ")}. Install that first`);
  const [broker, member] = await Promise.all([findService(ssh, given, "kafka"), findService(ssh, given, "zookeeper")]);
  if ([broker, member].some((found) => isWrittenByDeploy(found?.launch.settings?.bytes.toString() ?? "")))
    throw refusal("odradek deploy already manages it. Use the cluster file that it was deployed with");

  const install = broker ? installationOf(broker.launch) : member && installationIn(member.launch.command);
  const user = (broker ?? member)?.launch.user ?? given.user;
  const spec = { ...given, user, paths: { ...given.paths, install: install ?? given.paths.install } };
  const facts = await surveyServer(ssh, spec, { clock: host.clock, peers: [] });
  const myId = member && (await readAs(ssh, member.launch.user, `${settingIn(member, "dataDir")}/myid`));
  const server: FoundServer = {
    sshHost: ssh.host,
    glibc: facts.libraries?.glibc,
    hasSelinux: facts.selinux !== undefined,
    install,
    release: install === undefined ? undefined : facts.release,
    broker,
    member,
    myId: myId instanceof Buffer ? Number.parseInt(myId.toString(), 10) : undefined,
    storedBrokerId: undefined,
    directories: [],
    exposed: [],
  };
  return server.release === undefined ? server : withDirectories(ssh, spec, server);
}

function installationOf({ command, settings }: Launch): string | undefined {
  const suffix = `/${settingsFile("kafka")}`;
  const besideSettings = settings?.path.endsWith(suffix) === true ? settings.path.slice(0, -suffix.length) : undefined;
  return installationIn(command) ?? besideSettings;
}

async function withDirectories(ssh: Ssh, spec: ClusterSpec, server: FoundServer): Promise<FoundServer> {
  const used = usedPaths(server).filter(({ path }) => posix.isAbsolute(path));
  const paths = used.flatMap(({ path, target }) => (mustMove(path) ? [path, target] : [path]));
  const surveyed = await surveyDirectories(ssh, spec, paths);
  const logDirs = surveyed.filter(({ path }) => used.some((one) => one.key === "log.dirs" && one.path === path));
  const directories = await measure(ssh, surveyed, used.find(({ key }) => key === "dataDir")?.path);
  const [install = spec.paths.install] = pathsAfter(relocationOf({ ...server, directories }), INSTALLATION);
  return {
    ...server,
    storedBrokerId: logDirs.find(({ owner }) => owner !== undefined)?.owner?.brokerId,
    directories,
    exposed: await findExposed(ssh, spec, install),
  };
}

const MOVE_CHECKS = bash`
  outward_link() {
    local real link
    real=$(realpath -- "$1") || return
    find "$real" -xdev -type l -lname '*..*' ! -lname '/*' | while IFS= read -r link; do
      case $(realpath -ms -- "$(dirname "$link")/$(readlink "$link")")/ in "$real"/*) ;; *) echo "$link" ;; esac
    done || true
  }
  has_lost_files() {
    local real
    real=$(realpath -- "$1") || return
    [ -n "$(find /proc/[0-9]*/fd -lname "$real/*/[0-9]*.log (deleted)" -o -lname "$real/version-2/log.* (deleted)" 2>/dev/null)" ]
  }
  is_private() {
    local path
    path=$(realpath -- "$1") || return
    while path=$(dirname "$path"); [ "$path" != / ]; do [ -n "$(find "$path" -maxdepth 0 -perm -o+x)" ] || return 0; done
    false
  }
  lacks_snapshot() { [ -z "$(find "$1/version-2/" -name 'snapshot.*')" ]; }`;

async function measure(
  ssh: Ssh,
  directories: readonly ServerDirectory[],
  dataDir: string | undefined,
): Promise<FoundDirectory[]> {
  const questions = directories.flatMap(({ path }, index) => [
    bash`say ${`real${index}`} realpath -m -- ${path}`,
    mustMove(path) && bash`say ${`size${index}`} size ${path}`,
    mustMove(path) && bash`say ${`link${index}`} outward_link ${path}`,
    mustMove(path) && bash`say ${`lost${index}`} has_lost_files ${path}`,
    mustMove(path) && bash`say ${`private${index}`} is_private ${path}`,
    mustMove(path) && path === dataDir && bash`say ${`bare${index}`} lacks_snapshot ${path}`,
  ]);
  // du fails if the running service deletes a file, but still prints the total.
  const size = bash`size() { timeout ${MEASURE_SECONDS_MAX} du -sxDB1 -- "$1" || true; }`;
  const answers = await ask(
    ssh,
    lines([size, MOVE_CHECKS, bash`say mounts cut -d ' ' -f 2 /proc/self/mounts`, ...questions]),
  );
  const mounts = textOf(answers, "mounts")?.split("\n") ?? [];
  return directories.map((directory, index) => {
    const real = textOf(answers, `real${index}`) ?? directory.path;
    const digits = /^\d+/.exec(textOf(answers, `size${index}`) ?? "")?.[0];
    const hasMount = mounts.some((mount) => isWithin(real, mount));
    const outwardLink = textOf(answers, `link${index}`)?.split("\n")[0] || undefined;
    const hasLostFiles = answers.has(`lost${index}`) || answers.has(`bare${index}`);
    return {
      ...directory,
      real,
      hasMount,
      outwardLink,
      hasLostFiles,
      isPrivate: answers.has(`private${index}`),
      bytes: digits === undefined ? undefined : Number(digits),
    };
  });
}

/** `check_parents` stops at the first. This lists those above the path, and above the place to which it leads. */
async function findExposed(ssh: Ssh, spec: ClusterSpec, install: string): Promise<ExposedPath[]> {
  const answers = await ask(
    ssh,
    bash`
      ${userPaths(spec)}
      upwards() {
        local path=$1 name kind
        [ -L "$path" ] || path=$(dirname "$path")
        while [ "$path" != / ]; do
          name=$(writer "$path") kind=directory
          if [ -L "$path" ]; then kind='link'; elif [ -k "$path" ] && [ -O "$path" ]; then name=
          elif [ -n "$(find "$path" -maxdepth 0 -perm -o+w)" ]; then kind=public; fi
          [ -z "$name" ] || echo "$kind $name $(id -gn "$name") $path"
          path=$(dirname "$path")
        done
      }
      list() { check_parents "$1" || { upwards "$1"; upwards "$(realpath -m -- "$1")"; } | sort -u -k 4; }
      say exposed list ${install}`,
  );
  const found = (textOf(answers, "exposed") ?? "").matchAll(/^(\w+) (\S+) (.+?) (\/.*)$/gm);
  return Array.from(found, ([, kind, user = "", group = "", path = ""]) => ({
    path,
    isLink: kind === "link",
    isPublic: kind === "public",
    user,
    group,
  }));
}
