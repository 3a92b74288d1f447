import { REGISTRY_UNIT, REGISTRY_UNIT_PATH } from "../layout.ts";
import { bash, type Script } from "../remote/script.ts";

/** Parts of the scripts in roll/scripts.ts, whose functions they use. */

export function writeRegistryUnit(unit: string): Script {
  return bash`
    printf %s ${unit} | put_file ${REGISTRY_UNIT_PATH} 644 root:root
    systemctl daemon-reload`;
}

export const REMOVE_REGISTRY = bash`
  if [ -e ${REGISTRY_UNIT_PATH} ]; then
    halt ${REGISTRY_UNIT}
    systemctl disable --quiet ${REGISTRY_UNIT}
    systemctl reset-failed ${REGISTRY_UNIT} 2>/dev/null || true
    rm -f ${REGISTRY_UNIT_PATH}
  fi`;

/** The old process is stopped before the unit is written, so that a run that is cut off leaves the registry down, not stale. */
export function startRegistry(unit: string, waitSeconds: number): Script {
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
