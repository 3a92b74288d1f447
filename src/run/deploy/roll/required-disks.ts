import { posix } from "node:path";
import { DISKS_DROP_IN } from "../../../admin/doctor/mounts.ts";
import type { ClusterSpec, Service } from "../cluster-file/spec.ts";
import { dataDirectories, unitPath } from "../layout.ts";
import { bash, type Script } from "../remote/script.ts";

/**
 * A unit's RequiresMountsFor knows only the disks in /etc/fstab, and follows no link. So a drop-in names the mount points
 * that hold the data now, and systemd refuses to start the service without them.
 */

const HEADER =
  "# Written by odradek deploy. If the data has moved to another disk, delete this file and run systemctl daemon-reload.";

function disksDropInPath(service: Service): string {
  return `${unitPath(service)}.d/${DISKS_DROP_IN}`;
}

export function requireDisks(spec: ClusterSpec, service: Service): Script {
  const path = disksDropInPath(service);
  return bash`
    points=()
    for path in ${dataDirectories(spec, service)}; do
      point=$(inside "$path" env pwd -P 2>/dev/null) && [[ $point =~ ^/[[:alnum:]_./+@-]+$ ]] || continue
      until [ -z "$point" ] || grep -qxF "$point" <(cut -d ' ' -f 2 /proc/self/mounts); do point=\${point%/*}; done
      [ -z "$point" ] || points+=("$point")
    done
    if [ \${#points[@]} -gt 0 ]; then
      mkdir -p ${posix.dirname(path)}
      { printf '%s\n' ${HEADER} '[Unit]'
        printf 'RequiresMountsFor=%s\n' "\${points[@]}" | sort -u
        printf 'AssertPathIsMountPoint=%s\n' "\${points[@]}" | sort -u
      } | put_file ${path} 644 root
    else ${releaseDisks(service)}; fi`;
}

export function releaseDisks(service: Service): Script {
  const path = disksDropInPath(service);
  return bash`rm -f ${path}; rmdir ${posix.dirname(path)} 2>/dev/null || true`;
}

/** Keeps the drop-in for a roll-back. An empty copy stands for none. */
export function saveDisks(service: Service): Script {
  return bash`[ -e "$undo"/disks-${service} ] || cat ${disksDropInPath(service)} >"$undo"/disks-${service} 2>/dev/null || true`;
}

export function restoreDisks(service: Service): Script {
  return bash`
    if [ -s "$undo"/disks-${service} ]; then install -D -m 644 "$undo"/disks-${service} ${disksDropInPath(service)}
    elif [ -e "$undo"/disks-${service} ]; then ${releaseDisks(service)}; fi`;
}
