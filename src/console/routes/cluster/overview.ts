import { z } from "zod";
import { OperationalError } from "../../../lib/error.ts";
import { NO_INPUT, route } from "../../server/route.ts";
import { brokerId } from "./inputs.ts";
import { services } from "./services.ts";
import { overviewOf } from "./views.ts";

export const overviewRoutes = {
  "GET /overview": route({
    summary: "The nodes, their partitions, five minutes of throughput, and the last 200 events.",
    changes: false,
    input: NO_INPUT,
    handle: async (_input, context) =>
      overviewOf(await context.shared(services).monitor.observe(), (await context.nodes?.list()) ?? []),
  }),
  "GET /findings": route({
    summary:
      "What odradek doctor finds in the running cluster, its racks, the age of its scheduled backups, and its lag as a standby.",
    changes: false,
    input: NO_INPUT,
    handle: async (_input, context) => {
      const { monitor, checkup } = context.shared(services);
      const { atMs, findings, rackCaveats, rackContents, members, racks, stateless, backup, standbys } =
        await checkup.resultFor((await monitor.observe()).sample);
      // The doctor finds the members that --zookeeper leaves out.
      monitor.useMembers(members.map(({ address }) => address));
      monitor.useRacks(racks);
      monitor.useStateless(stateless);
      return { atMs, findings, rackCaveats, backup, standbys, ...(rackContents.length > 0 && { racks: rackContents }) };
    },
  }),
  "GET /applications": route({
    summary: "What odradek doctor finds in applications, and what it could not check. The result may be a minute old.",
    changes: false,
    input: NO_INPUT,
    handle: (_input, context) => context.shared(services).applications.result(),
  }),
  "POST /nodes/:id/:action": route({
    summary: "Stops, kills or starts a node of a local cluster.",
    changes: true,
    input: z.object({ id: brokerId, action: z.enum(["stop", "kill", "start"]) }),
    handle: async ({ id, action }, context) => {
      const { nodes } = context;
      if (nodes === undefined || !(await nodes.list()).some((node) => node.id === id))
        throw new OperationalError("ERR_NOT_FOUND", `there is no local node ${id}: only odradek up controls nodes`);
      context.shared(services).monitor.record({ kind: "action", action, node: id });
      await nodes[action](id);
      return {};
    },
  }),
};
