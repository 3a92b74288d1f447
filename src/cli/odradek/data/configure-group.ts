import { ownSource } from "../../../admin/configs.ts";
import { checkDeadLetterTopic } from "../../../admin/dead-letters/topic.ts";
import { alterGroupConfigs, groupConfigs } from "../../../admin/group-configs.ts";
import { parseTopicConfigs } from "../../../admin/topics.ts";
import type { AdminIo } from "../../connection/admin-session.ts";
import { ExitCode } from "../../io/command-io.ts";
import { deadLetterWarnings } from "../../print/dropped-jobs.ts";
import { fittedTable, MISSING } from "../../print/table.ts";
import { withCluster, type ClusterOptions } from "../cluster-command.ts";

export interface ConfigureGroupOptions extends ClusterOptions {
  readonly set?: readonly string[];
  readonly unset?: readonly string[];
}

/** Changes a group's configs, or prints them. JSON output has them in both cases. */
export function configureGroup(group: string, options: ConfigureGroupOptions, io: AdminIo): Promise<number> {
  const edit = { set: parseTopicConfigs(options.set ?? [], "--set"), unset: options.unset ?? [] };
  const changes = edit.set.size + edit.unset.length > 0;
  return withCluster(options, io, async (admin) => {
    const described = await (changes ? alterGroupConfigs(admin, group, edit) : groupConfigs(admin, group));
    const sources: Readonly<Record<string, string>> = {
      [ownSource({ type: "group", name: group })]: "group",
      DEFAULT_CONFIG: "default",
    };
    const configs = described.map(({ name, value, source }) => ({ name, value, source: sources[source] ?? "broker" }));
    if (options.json === true) io.out(JSON.stringify({ group, configs }));
    else if (changes) io.out(`changed group ${group}`);
    else {
      // Brokers describe the defaults of streams groups for every group.
      const shown = configs.filter(({ name, source }) => source === "group" || !name.startsWith("streams."));
      const rows = shown.map(({ name, value, source }) => [name, value || MISSING, source]);
      for (const line of fittedTable(["CONFIG", "VALUE", "SOURCE"], rows)) io.out(line);
    }
    for (const line of deadLetterWarnings(await checkDeadLetterTopic(admin, described))) io.err(line);
    return ExitCode.ok;
  });
}
