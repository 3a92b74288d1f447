import type { Command } from "commander";
import { verifyReplicas } from "../../../admin/verify/verify.ts";
import { sizeText } from "../../../lib/text/wording.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { verificationLines } from "../../print/verification.ts";
import { clusterCommand, withCluster, type ClusterOptions, type RunAdmin } from "../cluster-command.ts";
import { ExitCode } from "../../io/command-io.ts";
import { ProgressBar } from "../progress-bar.ts";

const EXIT_CODES = { equal: ExitCode.ok, different: ExitCode.failed, incomplete: 3 } as const;

export function verify(topic: string | undefined, options: ClusterOptions, io: AdminIo): Promise<number> {
  return withCluster({ ...options, poolResponses: true }, io, async (admin) => {
    const bar = new ProgressBar({ ...io, out: io.err, terminal: options.json === true ? undefined : io.terminal });
    const result = await verifyReplicas(admin, {
      topic,
      onProgress: ({ fraction, partitionsDone: done, partitions, bytes }) =>
        bar.show(fraction, `${done} of ${partitions} partitions, ${sizeText(bytes)} read`, done === partitions),
    }).finally(() => bar.stop());
    if (options.json === true) io.out(JSON.stringify(result));
    else for (const line of verificationLines(result)) io.out(line);
    return EXIT_CODES[result.verdict];
  });
}

export function addVerify(program: Command, directory: string, run: RunAdmin): void {
  const description = "compare the replicas of one topic, or of all, record by record";
  clusterCommand(program, "verify [topic]", description, directory).action(
    (topic: string | undefined, options: ClusterOptions) => run((io) => verify(topic, options, io)),
  );
}
