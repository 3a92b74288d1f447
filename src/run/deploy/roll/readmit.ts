import { REGISTERED_HOST_FILE } from "../../../kafka/znodes/holder.ts";
import { LISTED_HOST_FILE } from "../../../zookeeper/config/ensemble.ts";
import { isBroker } from "../cluster-file/brokers.ts";
import type { ClusterSpec, Service } from "../cluster-file/spec.ts";
import { dataDirectories } from "../layout.ts";
import { bash, type Script } from "../remote/script.ts";

/** To list a server is the order that it takes its id back, so a service that is down loses the file that would keep it out. */
export function readmit(spec: ClusterSpec, service: Service): Script | false {
  if (service === "zookeeper")
    return bash`inside ${`${spec.paths.zookeeperData}/version-2`} rm -f ${LISTED_HOST_FILE} 2>/dev/null || true`;
  return (
    isBroker(service) &&
    bash`for path in ${dataDirectories(spec, service)}; do inside "$path" rm -f ${REGISTERED_HOST_FILE} 2>/dev/null || true; done`
  );
}
