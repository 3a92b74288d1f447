import { BUILD_FILE } from "../../../lib/build.ts";
import { askForTimer } from "../backup-timer/installed.ts";
import type { ClusterSpec, Service } from "../cluster-file/spec.ts";
import {
  FILE_BYTES_MAX,
  myIdPath,
  REGISTRY_UNIT,
  REGISTRY_UNIT_PATH,
  registryHome,
  RELEASE_FILE,
  servicePaths,
  settingsPath,
  workplace,
} from "../layout.ts";
import { bash, lines, type Script } from "../remote/script.ts";
import { userPaths } from "../remote/user-paths.ts";
import { ASK_FOR_FOLLOWER } from "../standby-service/installed.ts";

/** The main script of a server's survey. `server.ts` turns its answers into facts. */

/**
 * With `identity`, a survey reads only which node the server is, and with which ports and secrets its cluster is reached.
 * The other facts are then empty, so preflight and planning need `everything`.
 */
export type Scope = "identity" | "everything";

interface Subject {
  readonly scope: Scope;
  readonly services: readonly Service[];
  /** The files to read, whose answers are file0, file1 and so on. */
  readonly paths: readonly string[];
}

export function serverQuestions(spec: ClusterSpec, { scope, services, paths }: Subject): Script {
  const isWhole = scope === "everything";
  return lines([
    isWhole && bash`say begin date ${TIME_FORMAT}`,
    userPaths(spec),
    askForIdentity(spec),
    ...paths.map((path, index) => sayFile(spec, `file${index}`, path)),
    showUnits(services),
    isWhole &&
      lines([
        askForSystem(spec),
        askForInstallation(spec),
        unsafePaths(spec, paths),
        askForTimer(spec),
        ASK_FOR_FOLLOWER,
        bash`say end date ${TIME_FORMAT}`,
      ]),
  ]);
}

/** The date of uutils ignores a width, as in %3N. */
const TIME_FORMAT = "+%s.%N";

export function timeMs(printed = ""): number {
  return Math.round(Number.parseFloat(printed) * 1000);
}

/** Only a server without a broker is known by its myid, which lies on a data disk. */
export function identityPaths(spec: ClusterSpec, services: readonly Service[], brokers: number): string[] {
  return [
    ...services.flatMap((service) => (spec.security ? servicePaths(spec, service) : settingsPath(spec, service))),
    ...(brokers === 0 ? [myIdPath(spec)] : []),
  ];
}

/** `read_file` takes a dozen processes, which a missing file is not worth. Root may be unable to see into a data directory. */
export function sayFile(spec: ClusterSpec, key: string, path: string): Script {
  const say = bash`say ${key} read_file ${path} ${FILE_BYTES_MAX}`;
  return path === myIdPath(spec) ? say : bash`[ ! -e ${path} ] || ${say}`;
}

function askForIdentity(spec: ClusterSpec): Script {
  const { undo, roster, earlierRosters } = workplace(spec);
  return bash`
    say boot cat /proc/sys/kernel/random/boot_id
    listening() { grep -hoE ':[0-9A-F]{4} [0-9A-F]+:0000 0A ' /proc/net/tcp /proc/net/tcp6 || true; }
    say listening listening
    [ ! -e ${undo} ] || say undo inside ${undo} ls
    ${sayFile(spec, "roster", roster)}
    say rosterWritten date -r ${roster} ${TIME_FORMAT}
    ${sayFile(spec, "earlierRosters", earlierRosters)}`;
}

function askForSystem({ paths }: ClusterSpec): Script {
  return bash`
    say machine uname -m
    say memory grep MemTotal /proc/meminfo
    say glibc getconf GNU_LIBC_VERSION
    glibcxx() {
      known=$(ldconfig -p) && [[ $known == *libc.so.6* ]] || return
      while read -r name kind; do
        [[ $name = libstdc++.so.6 && $kind == *64*"=> "* ]] || continue
        grep -ao 'GLIBCXX_3[.0-9]*' "/$(cut -d/ -f2- <<<"$kind")" | sort -V | tail -n 1
        return
      done <<<"$known"
    }
    say glibcxx glibcxx
    firewalld() { firewall-cmd --state >/dev/null && firewall-cmd --list-ports; }
    say firewalld firewalld
    say selinux getenforce
    label() {
      local near=$1
      until [ -e "$near" ]; do near=$(dirname "$near"); done
      stat -L -c %C -- "$near"
    }
    say label label ${paths.install}`;
}

function askForInstallation(spec: ClusterSpec): Script {
  const { install, zookeeperData, zookeeperLog } = spec.paths;
  return bash`
    ${sayFile(spec, "release", `${install}/${RELEASE_FILE}`)}
    ${sayFile(spec, "package", `${install}/package.json`)}
    ${sayFile(spec, "savedPackage", `${workplace(spec).undo}/programs/package.json`)}
    ${sayFile(spec, "build", `${install}/${BUILD_FILE}`)}
    say libs inside ${`${install}/libs`} ls
    say licenses inside ${`${install}/licenses`} ls
    ${sayFile(spec, "staged", `${workplace(spec).staged}/${RELEASE_FILE}`)}
    say epoch read_file ${`${zookeeperData}/version-2/currentEpoch`} ${FILE_BYTES_MAX}
    say snapshot inside ${`${zookeeperData}/version-2`} sh -c 'ls -t | grep -m 1 ^snapshot'
    say transactions inside ${`${zookeeperLog}/version-2`} find . -name 'log.*' -print -quit
    ${sayFile(spec, "registry", REGISTRY_UNIT_PATH)}
    registry_up() { systemctl is-enabled ${REGISTRY_UNIT} && systemctl is-active ${REGISTRY_UNIT}; }
    say registryUp registry_up
    say registryReleases inside ${registryHome(spec)} ls`;
}

/** A file that can't be read must not pass for a missing one. */
function unsafePaths(spec: ClusterSpec, paths: readonly string[]): Script {
  return bash`
    unsafe() {
      check_parents ${spec.paths.install} 2>&1
      for path in ${paths}; do
        case $(read_file "$path" 1 2>&1 >/dev/null) in *"Permission denied")
          echo "$path can't be read by the services' user, who could have put it there." \
            "If it is as you made it, let that user read it. Otherwise delete it."
        esac
      done
    }
    say unsafe unsafe`;
}

export function showUnits(services: readonly Service[]): Script {
  return bash`
    for unit in ${services}; do
      say "$unit" systemctl show -p LoadState,UnitFileState,ActiveState,NRestarts,ExecStart "$unit.service"
    done`;
}
