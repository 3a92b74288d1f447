import { Option, type Command } from "commander";
import { toolHost } from "../../host/real/tool-host.ts";
import { checkBrokers, type BootstrapOptions } from "../connection/bootstrap.ts";
import { BROKERS_KEY } from "../connection/client-file.ts";
import { COMMAND_CONFIG_VARIABLE, readCommandConfig } from "../connection/client-security.ts";

export function commandConfigOption(): Option {
  const help = "client properties for TLS and SASL, by Java's or librdkafka's names";
  return new Option("--command-config <file>", help).env(COMMAND_CONFIG_VARIABLE);
}

/** If no option names a cluster, bootstrap.servers of --command-config does. */
export async function useConfiguredBrokers(command: Command): Promise<void> {
  const { commandConfig = "" } = command.opts<BootstrapOptions>();
  const naming = ["dir", "bootstrap", "bootstrapServer", "zookeeper", "serverConfig", "zookeeperConfig"];
  if (commandConfig === "" || naming.some((name) => command.getOptionValueSource(name) === "cli")) return;
  const host = toolHost();
  const brokers = (await readCommandConfig(host, commandConfig)).property(BROKERS_KEY);
  if (brokers !== undefined) checkBrokers(brokers);
  command.setOptionValue("bootstrap", brokers?.value.trim());
}
