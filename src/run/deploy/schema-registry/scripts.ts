import type { ClusterSpec } from "../cluster-file/spec.ts";
import { REGISTRY_UNIT, REGISTRY_UNIT_PATH, registryHome } from "../layout.ts";
import { bash, type Script } from "../remote/script.ts";
import { claimInstallation, keepOwnRelease, step, WORKPLACE } from "../roll/scripts.ts";
import { REMOVE_REGISTRY } from "./installed.ts";

export function registryUnitScript(spec: ClusterSpec, unit: string): Script {
  return step(spec, [writeRegistryUnit(unit)]);
}

/** `fingerprint` is that of the release that the registry has to itself, if any. */
export function registryScript(
  spec: ClusterSpec,
  unit: string,
  fingerprint: string | undefined,
  timeoutMs: number,
): Script {
  return step(spec, [
    claimInstallation(spec),
    WORKPLACE,
    startRegistry(unit, Math.ceil(timeoutMs / 1000)),
    keepOwnRelease(registryHome(spec), fingerprint),
  ]);
}

export function removeRegistryScript(spec: ClusterSpec): Script {
  return step(spec, [
    REMOVE_REGISTRY,
    bash`systemctl daemon-reload`,
    claimInstallation(spec),
    WORKPLACE,
    keepOwnRelease(registryHome(spec)),
  ]);
}

function writeRegistryUnit(unit: string): Script {
  return bash`
    printf %s ${unit} | put_file ${REGISTRY_UNIT_PATH} 644 root:root
    systemctl daemon-reload`;
}

/** The old process is stopped before the unit is written, so that a run that is cut off leaves the registry down, not stale. */
function startRegistry(unit: string, waitSeconds: number): Script {
  return bash`
    unit=${REGISTRY_UNIT}
    halt "$unit"
    ${writeRegistryUnit(unit)}
    systemctl enable --quiet "$unit"
    launch "$unit"
    output() { journalctl -o cat "_SYSTEMD_INVOCATION_ID=$(systemctl show -p InvocationID "$unit" | cut -d= -f2)"; }
    until [[ $(output) == *"registry http"* ]]; do
      if [ "$SECONDS" -gt ${waitSeconds} ]; then journalctl -t "$unit" -o cat -n 5 >&2; exit 1; fi
      sleep 0.2
    done`;
}
