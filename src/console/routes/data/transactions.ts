import { z } from "zod";
import { partitionName } from "../../../admin/partitions.ts";
import { planAbort, planKey, type AbortTarget } from "../../../admin/transactions.ts";
import { UsageError } from "../../../lib/error.ts";
import { NO_INPUT, route } from "../../server/route.ts";
import { abortConfirmed, transactionsView } from "../../views/transactions.ts";
import { identifier, offset, partitionNumber, topicName } from "./schemas.ts";

const target = z.object({
  transactionalId: identifier.optional(),
  topic: topicName.optional(),
  partition: partitionNumber.optional(),
  startOffset: offset.optional(),
});

function targetOf({ transactionalId, topic, partition, startOffset }: z.output<typeof target>): AbortTarget {
  if (transactionalId !== undefined && (topic ?? partition ?? startOffset) === undefined) return { transactionalId };
  if (transactionalId === undefined && topic !== undefined && partition !== undefined && startOffset !== undefined)
    return { topic, partition, startOffset };
  throw new UsageError("give either transactionalId, or all of topic, partition and startOffset");
}

export const transactionRoutes = {
  "GET /transactions": route({
    changes: false,
    summary:
      "Open transactions and held-back partitions. `missing` says why transactional IDs are unknown, if they are.",
    input: NO_INPUT,
    handle: async (_input, { admin }) => ({
      ...(await transactionsView(admin)),
      now: admin.client.host.clock.wallMs(),
    }),
  }),
  "GET /transactions/abort": route({
    changes: false,
    summary: "What an abort would do: the transactional ID to fence, and the partition to get a marker.",
    input: target,
    handle: async (input, { admin }) => {
      const plan = await planAbort(admin, targetOf(input));
      const { fence, marker } = plan;
      return { key: planKey(plan), fence: fence?.transactionalId ?? null, marker: marker && partitionName(marker) };
    },
  }),
  "POST /transactions/abort": route({
    changes: true,
    summary: "Aborts a transaction, if it is still the one whose plan had this `key`.",
    input: target.extend({ key: z.string().max(200) }),
    handle: async (input, { admin }) => {
      await abortConfirmed(admin, targetOf(input), input.key);
    },
  }),
};
