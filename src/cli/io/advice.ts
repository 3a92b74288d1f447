import { errorCode, errorText } from "../../lib/error.ts";
import { ExitCode, type CommandIo } from "./command-io.ts";

const askForAccess = (resource: string): string =>
  `Log in as another user with --command-config or --profile, or ask an administrator for access: odradek acls add ${resource}`;

/** What a user of `odradek` can do about an error. Its message cannot say so, because scripts and the API share it. */
const ADVICE: Readonly<Record<string, string>> = {
  ERR_UNREACHABLE: "Check the address, that the servers are running, and that no firewall blocks their ports.",
  ERR_OTHER_CLUSTER:
    "If you mean the other cluster, name it with --bootstrap. If it only took the ports, stop it and start this one.",
  UNKNOWN_TOPIC_OR_PARTITION: "To see the cluster's topics and their partitions: odradek topics describe",
  GROUP_ID_NOT_FOUND: "To see the groups: odradek groups list",
  INCONSISTENT_GROUP_PROTOCOL:
    "If it is a share group, join it with --share-group. To see the groups' types: odradek groups list --type",
  NON_EMPTY_GROUP: "Stop the group's consumers first. To see them: odradek groups describe GROUP --members",
  TRANSACTIONAL_ID_NOT_FOUND: "To see the transactional IDs: odradek transactions list",
  ERR_NOTHING_TO_ABORT: "To see the open transactions: odradek transactions list --open",
  ERR_NO_USER: "To see the users: odradek users list",
  TOPIC_AUTHORIZATION_FAILED: askForAccess("--topic"),
  GROUP_AUTHORIZATION_FAILED: askForAccess("--group"),
  CLUSTER_AUTHORIZATION_FAILED: askForAccess("--cluster"),
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: askForAccess("--transactional-id"),
};

/** Prints what to do about the errors with these codes, once for each code. */
export function printAdvice({ err }: Pick<CommandIo, "err">, codes: readonly (string | undefined)[]): void {
  for (const code of new Set(codes)) {
    const advice = ADVICE[code ?? ""];
    if (advice !== undefined) err(advice);
  }
}

/** Prints the error that has ended a command and what to do about it, and returns the exit code. */
export function reportFailure(io: Pick<CommandIo, "err">, error: Error): number {
  const code = errorCode(error);
  io.err(errorText(error));
  printAdvice(io, [code]);
  return code === "ERR_USAGE" ? ExitCode.usage : ExitCode.failed;
}
