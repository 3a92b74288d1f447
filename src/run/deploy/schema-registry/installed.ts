import { REGISTRY_UNIT, REGISTRY_UNIT_PATH } from "../layout.ts";
import { bash } from "../remote/script.ts";

/** Also a part of the script that removes a broker. It needs the functions of `step`. */
export const REMOVE_REGISTRY = bash`
  if [ -e ${REGISTRY_UNIT_PATH} ]; then
    halt ${REGISTRY_UNIT}
    systemctl disable --quiet ${REGISTRY_UNIT}
    systemctl reset-failed ${REGISTRY_UNIT} 2>/dev/null || true
    rm -f ${REGISTRY_UNIT_PATH}
  fi`;
