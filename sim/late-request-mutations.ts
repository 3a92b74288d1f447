const GUARD = "kafka/broker/handlers/late-requests.ts";
const file = "late-request-scenarios";

export const LATE_REQUEST_MUTATIONS = [
  {
    name: "a late request ends the next transaction",
    file: GUARD,
    find: "senderEntry(endTxn, (request) => request),",
    replace: "",
    by: { file, title: "a late abort" },
  },
  {
    name: "a late request writes to the next transaction",
    file: GUARD,
    find: "senderEntry(produce, transactionalProducerOf),",
    replace: "",
    by: { file, title: "late batches" },
  },
  {
    name: "a new instance's retry counts as a late request",
    file: GUARD,
    find: "return !isRetry;",
    replace: "return true;",
    by: { file, title: "a new instance on an older connection" },
  },
] as const;
