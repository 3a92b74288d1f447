import { z } from "zod";
import { throwIfFailed, type Admin } from "../../../admin/admin.ts";
import { alterConfigs } from "../../../admin/configs.ts";
import { Mover } from "../../../admin/rebalance/execute.ts";
import { bytesToCopy, type Goal } from "../../../admin/rebalance/plan.ts";
import { THROTTLE_DEFAULT, THROTTLE_MIN } from "../../../admin/rebalance/reach.ts";
import { planFor } from "../../../admin/rebalance/survey.ts";
import { logDirsOf } from "../../../kafka/client/admin/log-dirs.ts";
import { must } from "../../../lib/assert.ts";
import { isMisled } from "../../monitor/nodes.ts";
import { NO_INPUT, route } from "../../server/route.ts";
import { brokerId, nameFilter } from "./inputs.ts";
import { services } from "./services.ts";
import { brokerViews, logDirectoriesOf } from "./views.ts";

const TIMEOUT_MS = 10_000;
const MOVES_LISTED_MAX = 200;

const named = z.object({ id: brokerId });
const goal = z.object({
  drain: brokerId.optional().describe("The broker to empty. Without it, all brokers are evened out"),
  ignoreRacks: z.boolean().default(false),
});

function goalOf(drain: number | undefined): Goal {
  return drain === undefined ? { kind: "balance" } : { kind: "drain", brokers: [drain] };
}

function moverOf(admin: Admin, notices: string[] = []): Mover {
  const onNotice = (text: string): void => void notices.push(text);
  return new Mover(admin, { bytesPerSecond: undefined, timeoutMs: TIMEOUT_MS, onProgress: () => undefined, onNotice });
}

export const brokerRoutes = {
  "GET /brokers": route({
    summary: "The brokers with their load and skew, including those that are down.",
    changes: false,
    input: NO_INPUT,
    handle: async (_input, context) => {
      const observed = await context.shared(services).monitor.observe();
      return { brokers: brokerViews(observed), misled: observed.sample.partitions.filter(isMisled).length };
    },
  }),
  "GET /brokers/:id/log-dirs": route({
    summary: "A broker's log directories, and its 200 largest replicas that match the filter.",
    changes: false,
    input: named.extend({ filter: nameFilter }),
    handle: async ({ id, filter }, context) => {
      const observed = await context.shared(services).monitor.observe();
      // The monitor does not keep why a broker that responds named no directory. Asking again throws the reason.
      if (observed.storage.get(id)?.directories.length === 0) await logDirsOf(context.admin.client, id);
      return logDirectoriesOf(observed, id, filter);
    },
  }),
  "GET /brokers/:id/settings": route({
    summary: "A broker's settings, by name.",
    changes: false,
    input: named,
    handle: async ({ id }, { admin }) => {
      const [found] = await admin.cluster.describeConfigs([{ type: "broker", name: String(id) }], { synonyms: false });
      const result = must(found, "described configs");
      throwIfFailed(result);
      const settings = result.entries.map(({ name, value, source, readOnly, sensitive }) => ({
        name,
        value: sensitive ? null : value,
        source,
        readOnly,
        sensitive,
      }));
      return { settings: settings.toSorted((a, b) => (a.name < b.name ? -1 : 1)) };
    },
  }),
  "POST /brokers/:id/settings": route({
    summary: "Sets one of a broker's dynamic settings, or removes it if the value is null.",
    changes: true,
    input: named.extend({ name: z.string().min(1).max(1000), value: z.string().max(32_767).nullable() }),
    handle: async ({ id, name, value }, context) => {
      const edit = { set: new Map(value === null ? [] : [[name, value]]), unset: value === null ? [name] : [] };
      await alterConfigs(context.admin.cluster, { type: "broker", name: String(id) }, edit);
      context.shared(services).checkup.forget();
      return {};
    },
  }),
  "POST /preferred-election": route({
    summary: "Makes each partition's preferred replica its leader, if it is in sync.",
    changes: true,
    input: NO_INPUT,
    handle: async (_input, { admin }) => {
      const notices: string[] = [];
      return { elected: await moverOf(admin, notices).electLeaders(), notices };
    },
  }),
  "GET /rebalance/plan": route({
    summary: "Plans a rebalance, and moves nothing.",
    changes: false,
    input: goal,
    handle: async ({ drain, ignoreRacks }, { admin }) => {
      const survey = await moverOf(admin).survey();
      const { moves, brokers } = planFor(survey, goalOf(drain), { ignoreRacks });
      return {
        brokers,
        moveCount: moves.length,
        bytes: bytesToCopy(moves),
        moves: moves.slice(0, MOVES_LISTED_MAX),
        inProgress: survey.moving.length,
      };
    },
  }),
  "GET /rebalance": route({
    summary: "The progress of this console's running rebalance, or the result of its last one.",
    changes: false,
    input: NO_INPUT,
    handle: (_input, context) => ({ job: context.shared(services).jobs.status }),
  }),
  "POST /rebalance": route({
    summary: "Plans a rebalance anew, and carries it out in the background.",
    changes: true,
    input: goal.extend({
      bytesPerSecond: z.int().min(THROTTLE_MIN).nullable().default(THROTTLE_DEFAULT).describe("Null sets no throttle"),
    }),
    handle: ({ drain, ignoreRacks, bytesPerSecond }, context) => {
      const request = { goal: goalOf(drain), ignoreRacks, bytesPerSecond: bytesPerSecond ?? undefined };
      return { job: context.shared(services).jobs.start(request) };
    },
  }),
  "POST /rebalance/cancel": route({
    summary: "Cancels every move in progress, and removes the throttle.",
    changes: true,
    input: NO_INPUT,
    handle: async (_input, context) => ({ cancelled: await context.shared(services).jobs.cancel() }),
  }),
};
