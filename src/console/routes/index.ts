import { protocolOf } from "../../kafka/client/connection/security.ts";
import { formatAddress } from "../../lib/network/address.ts";
import { NO_INPUT, route, type Routes } from "../server/route.ts";
import { clusterRoutes } from "./cluster/index.ts";
import { dataRoutes } from "./data/index.ts";
import { faultRoutes } from "./faults.ts";
import { securityRoutes } from "./security/index.ts";
import { subjectRoutes } from "./subjects.ts";

export const routes = {
  "GET /session": route({
    summary: "The cluster's addresses, and what this console may do.",
    changes: false,
    input: NO_INPUT,
    handle: (_input, { target, readOnly, nodes, registry }) => ({
      bootstrap: target.bootstrap.map(formatAddress),
      readOnly,
      hasZooKeeper: target.zookeeper !== undefined,
      hasRegistry: registry !== undefined,
      isSecured: protocolOf(target.security) !== "PLAINTEXT",
      controlsNodes: nodes !== undefined,
    }),
  }),
  ...clusterRoutes,
  ...dataRoutes,
  ...subjectRoutes,
  ...securityRoutes,
  ...faultRoutes,
} satisfies Routes;
