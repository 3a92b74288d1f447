import { posix } from "node:path";
import { formatMetaProperties, type DirectoryOwner } from "../../../kafka/config/meta-properties.ts";
import { must } from "../../../lib/assert.ts";
import { brokerServices, isBroker, isFurther } from "../cluster-file/brokers.ts";
import type { ClusterSpec, Service } from "../cluster-file/spec.ts";
import {
  ALL_SERVICES,
  backupHome,
  COMMAND_LINK,
  dataDirectories,
  FILE_BYTES_MAX,
  LISTENER_FILE_PREFIX,
  managedPaths,
  myIdPath,
  privatePaths,
  PROGRAM_ENTRIES,
  registryHome,
  RELEASE_FILE,
  rootDirectories,
  securityDirectory,
  servicesWith,
  settingsPath,
  STEP_LOCK,
  unitPath,
  workplace,
} from "../layout.ts";
import { formatScript } from "../kraft/format.ts";
import { hideSetAside } from "../kraft/set-aside.ts";
import type { NodeFile } from "../node-files/files.ts";
import { apacheLogDirectory, serviceDirectories } from "../node-files/units.ts";
import { isReversible, type Update } from "../plan/steps.ts";
import type { Place } from "../remote/fleet.ts";
import { bash, lines, type Script } from "../remote/script.ts";
import { userPaths } from "../remote/user-paths.ts";
import { REMOVE_REGISTRY } from "../schema-registry/installed.ts";
import { RENEW_FOLLOWER } from "../standby-service/installed.ts";
import { isSameNode, type Release } from "../survey/facts.ts";
import { EARLIER_ROSTERS_MAX, rosterText } from "../survey/roster.ts";
import { releaseDisks, requireDisks, restoreDisks, saveDisks } from "./required-disks.ts";

/**
 * The scripts that change a server. Each may be cut off after any command and run again. The undo directory holds:
 *
 * - `restart-SERVICE` until the service has been started with its new files
 * - `started-SERVICE` if the service ran before the update
 * - `files/PATH` for a file that was replaced, and `created/PATH` for one that did not exist
 * - `disks-SERVICE` with the service's former list of mount points
 * - `programs/` with the former release, and `programs-saved` once all of it is there
 *
 * Plain paths are only for the installation, after `claimInstallation`. The data is reached through `userPaths`.
 */

/** The marker is taken away first and put in last, so that it never describes half a release. */
const TAKEN_AWAY = [RELEASE_FILE, ...PROGRAM_ENTRIES];
const PUT_IN = TAKEN_AWAY.toReversed();

/** It goes on if the connection is lost, and keeps its lock until then. */
export function step(spec: ClusterSpec, body: readonly (Script | false)[]): Script {
  const { root, staged, undo } = workplace(spec);
  return lines([
    bash`
      trap '' HUP PIPE
      exec 8>${STEP_LOCK}
      flock 8
      install=${spec.paths.install} work=${root} staged=${staged} undo=${undo} registry=${registryHome(spec)}
      loaded() { [ "$(systemctl show -p LoadState "$1")" = LoadState=loaded ]; }
      started() { case $(systemctl is-active "$1") in inactive | failed | unknown) return 1 ;; esac; }
      halt() { if loaded "$1" || started "$1"; then systemctl stop "$1"; fi; }
      launch() { systemctl reset-failed "$1" 2>/dev/null || true; systemctl start "$1"; }
      link_command() {
        if [ -e "$install/bin/odradek" ]; then
          [ -e ${COMMAND_LINK} ] || ln -sfn "$install/bin/odradek" ${COMMAND_LINK} 2>/dev/null || true
        elif [ "$(readlink ${COMMAND_LINK})" = "$install/bin/odradek" ]; then rm ${COMMAND_LINK}; fi
      }`,
    userPaths(spec),
    ...body,
  ]);
}

/** An installation by hand often belongs to the services' user, who could then have made up the undo directory. */
export function claimInstallation(spec: ClusterSpec): Script {
  return bash`
    for path in ${rootDirectories(spec)}; do claim "$path"; done
    for path in "$work" "$registry" ${backupHome(spec)}; do [ -z "$(writer "$path")" ] || rm -rf "$path"; done`;
}

export const WORKPLACE = bash`mkdir -p "$install/config"; [ -d "$work" ] || mkdir -m 700 "$work"`;

/** Reads the tarball from its standard input. gzip's checksum fails an incomplete upload. */
const UNPACK = bash`
  rm -rf "$work/unpacking"
  mkdir "$work/unpacking"
  tar -xz --no-same-owner --no-same-permissions -C "$work/unpacking"`;

export function stageScript(spec: ClusterSpec, { engine, version, fingerprint }: Release, top: string): Script {
  return step(spec, [
    claimInstallation(spec),
    WORKPLACE,
    bash`
      rm -f "$staged"/${RELEASE_FILE}
      rm -rf "$staged"
      ${UNPACK}
      mv "$work/unpacking"/${top} "$staged"
      rm -rf "$work/unpacking"
      sync -f "$staged"
      echo ${`${engine} ${version} ${fingerprint}`} >"$staged"/${RELEASE_FILE}`,
  ]);
}

/** For a companion. The folder appears only once it is complete. */
export function stageOwnReleaseScript(home: string, spec: ClusterSpec, release: Release, top: string): Script {
  const fingerprint = must(release.fingerprint, "fingerprint");
  return step(spec, [
    claimInstallation(spec),
    WORKPLACE,
    UNPACK,
    bash`
      sync -f "$work"
      [ -d ${home} ] || mkdir -m 755 ${home}
      [ -d ${home}/${fingerprint} ] || mv -T "$work/unpacking"/${top} ${home}/${fingerprint}
      rm -rf "$work/unpacking"`,
  ]);
}

/** Deletes the other releases in `home`. Each is moved away first, so that half of one is never taken for installed. */
export function keepOwnRelease(home: string, fingerprint = ""): Script {
  return bash`
    for path in ${home}/*; do
      [ -e "$path" ] && [ "$path" != ${home}/${fingerprint} ] || continue
      rm -rf "$work/unpacking"; mv -T "$path" "$work/unpacking"; rm -rf "$work/unpacking"
    done
    rmdir ${home} 2>/dev/null || true`;
}

export function recordScript(spec: ClusterSpec, places: readonly Place[]): Script {
  const { roster, earlierRosters } = workplace(spec);
  return step(spec, [
    claimInstallation(spec),
    WORKPLACE,
    bash`
      printf %s ${rosterText(places)} >"$work/new"
      if [ -f ${roster} ] && [ "$(cat ${roster})" != "$(cat "$work/new")" ]; then
        { tail -n ${EARLIER_ROSTERS_MAX - 1} ${earlierRosters} 2>/dev/null || true
          echo "$(date -u +%FT%TZ) $(tr '\n' , <${roster})"
        } >"$work/earlier"
        mv "$work/earlier" ${earlierRosters}
      fi
      mv "$work/new" ${roster}`,
  ]);
}

export function ownerScript(spec: ClusterSpec, path: string, owner: DirectoryOwner): Script {
  return step(spec, [bash`printf %s ${formatMetaProperties(owner)} | put_file ${path} 644 root`]);
}

/** Hard links leave the staged release whole, in case this is cut off or undone. */
const EXCHANGE_PROGRAMS = bash`
  if [ ! -e "$undo/programs-saved" ]; then
    mkdir -p "$undo/programs"
    for entry in ${TAKEN_AWAY}; do
      if [ -e "$install/$entry" ] || [ -L "$install/$entry" ]; then mv "$install/$entry" "$undo/programs/"; fi
    done
    touch "$undo/programs-saved"
  fi
  for entry in ${TAKEN_AWAY}; do rm -rf "\${install:?}/$entry"; done
  for sample in "$staged"/config/*; do
    name=$(basename "$sample")
    case $name in server.properties | zookeeper.properties | controller.properties | '*') continue ;; esac
    [ -L "$install/config/$name" ] || [ -e "$install/config/$name" ] || cp -a "$sample" "$install/config/"
  done
  for entry in ${PUT_IN}; do [ ! -e "$staged/$entry" ] || cp -al "$staged/$entry" "$install/"; done
  link_command`;

/** `copy_link PATH DIRECTORY` keeps the link's name and owner. The `cp` of uutils would change the mode of its target. */
const COPY_LINK = bash`
  copy_link() { tar -cf - -C "\${1%/*}" "./\${1##*/}" | tar -xf - --same-owner -C "$2"; }`;

const SAVE_ENTRY = bash`
  if [ -L "$path" ]; then
    mkdir -p "$undo/link" && copy_link "$path" "$undo/link" && mv -T "$undo/link/\${path##*/}" "$undo/copy" || exit
  else [ -f "$path" ] && { cp -a "$path" "$undo/copy" || exit; }; fi`;

function writeFile({ path, content, mode, role }: NodeFile, user: string): Script {
  const save = role === "myid" ? bash`read_file "$path" ${FILE_BYTES_MAX} >"$undo/copy" 2>/dev/null` : SAVE_ENTRY;
  const owner = `${mode === 0o600 ? user : "root"}:${role === "unit" ? "root" : user}`;
  return bash`
    path=${path} folder=${posix.dirname(path)}
    if [ ! -L "$undo/files$path" ] && [ ! -e "$undo/files$path" ] && [ ! -e "$undo/created$path" ]; then
      mkdir -p "$undo/files$folder" "$undo/created$folder"
      rm -f "$undo/copy"
      if ${save}; then mv -T "$undo/copy" "$undo/files$path"; else touch "$undo/created$path"; fi
    fi
    make_directory "$folder"
    printf %s ${content} | put_file "$path" ${mode.toString(8)} ${owner}`;
}

/** Lets the user in `$owner` read a service's settings and keys. */
function shareFiles(spec: ClusterSpec, service: Service): Script {
  return bash`
    give_file ${settingsPath(spec, service)} ":$(group_of "$owner")"
    for path in ${privatePaths(spec, service)}; do give_file "$path" "$owner:$(group_of "$owner")"; done`;
}

/** Old data may have transactions that the ensemble never committed, or win an election with another ensemble's epoch. */
function setMemberDataAside(spec: ClusterSpec): Script {
  return bash`
    for path in ${dataDirectories(spec, "zookeeper")}; do
      if inside "$path" test -d version-2 2>/dev/null; then
        inside "$path" mv -T version-2 "version-2.before-$(date -u +%Y%m%dT%H%M%SZ)"
      fi
    done`;
}

export function staysMemberOnly({ nodes }: ClusterSpec, place: Place): boolean {
  return nodes.some((node) => isSameNode(node, place) && node.brokers === 0);
}

/** For a host without a broker, where commands would otherwise look for the one that the file describes. */
function setBrokerFileAside(spec: ClusterSpec): Script {
  const path = settingsPath(spec, "kafka");
  return bash`if [ -e ${path} ] && ! loaded kafka; then mv -fT ${path} ${`${path}.unused`}; fi`;
}

/** The services of its server, as far as an update has to know them. */
function servicesIn({ nodes }: ClusterSpec, { place, stop, start }: Update): Service[] {
  return servicesWith([...nodes.filter((node) => isSameNode(node, place)).flatMap(brokerServices), ...stop, ...start]);
}

/** A new disk needs this although no setting changes. If it fails, the service's own error says why. */
function prepareEmptyDirectories(spec: ClusterSpec, service: Service): Script {
  return bash`
    unit_user=$(systemctl show -p User ${service} | cut -d= -f2)
    for path in ${serviceDirectories(spec, service)}; do
      if [ -n "$unit_user" ] && [ -z "$(inside "$path" ls -A 2>/dev/null)" ]; then
        { make_directory "$path" && hand_over "$path" "$unit_user"; } || true
      fi
    done`;
}

export function updateScript(spec: ClusterSpec, update: Update): Script {
  const { release, files, enable, stop, start } = update;
  const { user } = spec;
  const changes = isReversible(update);
  // After a change of user, the service must be able to read settings that did not change.
  const reowned = start.filter((service) => changes && stop.includes(service));
  return step(spec, [
    changes && claimInstallation(spec),
    release !== undefined && bash`[ -e "$staged"/${RELEASE_FILE} ] || { echo "the upload is gone" >&2; exit 1; }`,
    changes &&
      lines([
        WORKPLACE,
        bash`
          getent group ${user} >/dev/null || groupadd --system ${user}
          id ${user} >/dev/null 2>&1 ||
            useradd --system --gid ${user} --no-create-home --home-dir "$install" --shell /usr/sbin/nologin ${user}
          owner=${user}
          find_users
          if [ ! -d "$undo" ]; then
            rm -rf "$work/new"; mkdir "$work/new"
            for unit in ${servicesIn(spec, update)}; do if started $unit; then touch "$work/new/started-$unit"; fi; done
            mv "$work/new" "$undo"
          fi
          for unit in ${reowned}; do touch "$undo/restart-$unit"; done
          sync -f "$undo"`,
      ]),
    // A unit that requires ZooKeeper's stops with it.
    bash`bystander=; if started kafka; then bystander=kafka; fi`,
    bash`for unit in ${stop.toReversed()}; do halt $unit; done`,
    release !== undefined && EXCHANGE_PROGRAMS,
    update.joins && setMemberDataAside(spec),
    ...reowned.map(
      (service) => bash`
        for path in ${serviceDirectories(spec, service)}; do make_directory "$path"; hand_over "$path" "$owner"; done`,
    ),
    ...start.filter((service) => !reowned.includes(service)).map((service) => prepareEmptyDirectories(spec, service)),
    COPY_LINK,
    ...files.map(({ file }) => writeFile(file, user)),
    ...reowned.map((service) => shareFiles(spec, service)),
    changes && staysMemberOnly(spec, update.place) && setBrokerFileAside(spec),
    start.includes("kafka") && hideSetAside(spec),
    ...start.map((service) => formatScript(spec, service)),
    ...start.flatMap((service) => [changes && saveDisks(service), requireDisks(spec, service)]),
    bash`systemctl daemon-reload`,
    start.includes("kafka") && RENEW_FOLLOWER,
    enable.length > 0 && bash`systemctl enable --quiet ${enable}`,
    ...start.flatMap((service) => [bash`launch ${service}`, changes && bash`rm -f "$undo"/restart-${service}`]),
    release === undefined && !start.includes("kafka") && bash`[ -z "$bystander" ] || systemctl start kafka`,
  ]);
}

/** Makes an update final, unless another service has yet to be restarted for it. */
export function confirmScript(spec: ClusterSpec): Script {
  return step(spec, [
    claimInstallation(spec),
    bash`
      if [ -d "$undo" ] && ! compgen -G "$undo/restart-*" >/dev/null; then
        rm -rf "$work/done"
        mv "$undo" "$work/done"
        if [ -d "$work/done/programs" ]; then rm -f "$staged"/${RELEASE_FILE}; rm -rf "$staged"; fi
        rm -rf "$work/done"
        ${lines(
          spec.security
            ? servicesWith(spec.nodes.flatMap(brokerServices))
                .filter(isBroker)
                .map((one) => dropUnusedKeys(spec, one))
            : [],
        )}
      fi`,
  ]);
}

/** Deletes the files of the listeners that a broker's settings no longer name. */
function dropUnusedKeys(spec: ClusterSpec, service: Service): Script {
  return bash`
    for path in ${`${securityDirectory(spec, service)}/${LISTENER_FILE_PREFIX}`}*; do
      name=\${path##*/}
      grep -qsF "/\${name%%.*}." ${settingsPath(spec, service)} || [ $? != 1 ] || rm -f "$path"
    done`;
}

/** Puts back the programs and files of the last confirmed state, and prints the services that it starts again. */
export function undoScript(spec: ClusterSpec, update: Update): Script {
  const { stop, start } = update;
  const services = servicesIn(spec, update);
  const touched = services.filter((service) => stop.includes(service) || start.includes(service));
  const myId = myIdPath(spec);
  return step(spec, [
    claimInstallation(spec),
    COPY_LINK,
    bash`
      [ -d "$undo" ] || exit 0
      units=${touched.toReversed().join(" ")}
      if [ -d "$undo/programs" ]; then units=${services.toReversed().join(" ")}; fi
      for unit in $units; do touch "$undo/restart-$unit"; halt "$unit"; done
      if [ -e "$undo/programs-saved" ]; then
        for entry in ${TAKEN_AWAY}; do rm -rf "\${install:?}/$entry"; done
        rm "$undo/programs-saved"
      fi
      for entry in ${PUT_IN}; do
        if [ -e "$undo/programs/$entry" ] || [ -L "$undo/programs/$entry" ]; then mv "$undo/programs/$entry" "$install/"; fi
      done
      link_command
      for unit in ${services}; do
        if [ -e "$undo/created/etc/systemd/system/$unit.service" ]; then systemctl disable --quiet $unit || true; fi
      done
      for path in ${managedPaths(spec, services).filter((path) => path !== myId)}; do
        if [ -L "$undo/files$path" ]; then copy_link "$undo/files$path" "\${path%/*}"
        elif [ -f "$undo/files$path" ]; then cp -aT --remove-destination "$undo/files$path" "$path"; fi
        if [ -e "$undo/created$path" ]; then rm -f "$path"; fi
      done
      path=${myId} folder=${posix.dirname(myId)}
      if [ ! -L "$undo/files$path" ] && [ -f "$undo/files$path" ]; then
        cat "$undo/files$path" | put_file "$path" 644 root
      fi
      if [ -e "$undo/created$path" ] && inside "$folder" true 2>/dev/null; then inside "$folder" rm -f myid; fi
      ${lines(services.map(restoreDisks))}
      systemctl daemon-reload
      find_users`,
    ...services.map(
      (service) => bash`
        if [ -e "$undo"/started-${service} ] && ! started ${service}; then
          owner=$(systemctl show -p User ${service} | cut -d= -f2)
          if [ -n "$owner" ] && [ "$owner" != root ] && [ "$owner" != ${spec.user} ]; then
            for path in ${dataDirectories(spec, service)}; do hand_over "$path" "$owner" || true; done
            ${shareFiles(spec, service)}
          fi
          launch ${service}
          echo @${service}
        fi`,
    ),
    RENEW_FOLLOWER,
    bash`rm -rf "$work/done"; mv "$undo" "$work/done"; rm -rf "$work/done"`,
  ]);
}

function retire(service: Service): Script {
  return bash`
    ${lines([service === "kafka" && REMOVE_REGISTRY])}
    halt ${service}
    if loaded ${service}; then systemctl disable --quiet ${service}; fi
    systemctl reset-failed ${service} 2>/dev/null || true
    ${releaseDisks(service)}
    rm -f ${unitPath(service)}`;
}

export function haltScript(spec: ClusterSpec, service: Service): Script {
  return step(spec, [bash`halt ${service}`]);
}

/** Reads variables up to an empty one, and then runs its arguments. */
export const WITH_VARIABLES = 'while IFS= read -r -d "" pair && [ -n "$pair" ]; do export "$pair"; done; exec "$@"';

/** The standard input of `recoverScript`. Variables may hold passwords, which `ps` would show in a command line. */
export function recoverInput(environment: Readonly<Record<string, string>>, commandInput = ""): string {
  // Node's options are for the broker's own process: they may open a port or load an agent.
  const variables = Object.entries(environment).filter(([name]) => name !== "NODE_OPTIONS");
  return [...variables.map(([name, value]) => `${name}=${value}`), "", commandInput].join("\0");
}

interface RecoverNeeds {
  /** The member's directories may be lost with its data, and are then created. */
  readonly writesMember?: boolean;
  /** Runs it without a network, for a server whose settings may name another cluster's ZooKeeper. */
  readonly isOffline?: boolean;
}

/** Runs the server's own `odradek recover` as the broker's user. */
export function recoverScript(
  spec: ClusterSpec,
  words: readonly string[],
  { writesMember = false, isOffline = false }: RecoverNeeds = {},
): Script {
  const runAs = isOffline
    ? bash`export -f run_as group_of; unshare --net bash --norc -c 'run_as "$@"' -`
    : bash`run_as`;
  return step(spec, [
    bash`
      unit=kafka; loaded kafka || unit=zookeeper
      owner=${spec.user}
      if loaded $unit; then owner=$(systemctl show -p User $unit | cut -d= -f2); fi`,
    writesMember &&
      bash`
        for path in ${dataDirectories(spec, "zookeeper")}; do
          make_directory "$path"
          [ -z "$owner" ] || hand_over "$path" "$owner"
        done`,
    bash`cd /; ${runAs} "$owner" bash --norc -c ${WITH_VARIABLES} - "$install/bin/odradek" recover ${words}`,
  ]);
}

export function retireScript(spec: ClusterSpec, ...services: readonly Service[]): Script {
  return step(spec, [...services.map(retire), bash`systemctl daemon-reload`]);
}

/** For services that have left the cluster, whose keys and passwords would still open it. */
export function dismissScript(spec: ClusterSpec, services: readonly Service[], { staysMember = false } = {}): Script {
  const directories = services.map((service) => securityDirectory(spec, service));
  return step(spec, [
    ...services.toReversed().map(retire),
    claimInstallation(spec),
    bash`for unit in ${services.filter(staysMember ? isBroker : isFurther)}; do rm -f "$undo/restart-$unit" "$undo/started-$unit"; done`,
    bash`rm -rf ${directories}; systemctl daemon-reload`,
    staysMember && setBrokerFileAside(spec),
  ]);
}

/** Removes the programs of a server whose units are gone. The settings stay with the data, since they say where it is. */
export function uninstallScript(spec: ClusterSpec, doomed: readonly string[] | undefined): Script {
  return step(spec, [
    claimInstallation(spec),
    bash`
      for entry in ${TAKEN_AWAY}; do rm -rf "\${install:?}/$entry"; done
      link_command
      rm -rf "$work" "$registry"`,
    doomed !== undefined &&
      bash`
        empty() { inside "$1" find . -mindepth 1 -maxdepth 1 ! -name lost+found -exec rm -rf --one-file-system {} +; }
        for path in ${doomed.toSorted().toReversed()} ${ALL_SERVICES.map((service) => apacheLogDirectory(spec, service))}; do
          inside "$path" true 2>/dev/null || continue
          empty "$path" 2>/dev/null || (take_back "$path" && empty "$path")
          inside "$(dirname "$path")" rmdir "./$(basename "$path")" 2>/dev/null || true
        done
        rm -rf "$install/config"
        rmdir "$install/log" 2>/dev/null || true
        rmdir "$install" 2>/dev/null || true`,
  ]);
}
