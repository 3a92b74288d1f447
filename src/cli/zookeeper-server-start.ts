import process from "node:process";
import { quoteProperty } from "../lib/properties.ts";
import { ObservedMember } from "../node/observed-member.ts";
import { readJavaOptions } from "../zookeeper/config/java-options.ts";
import { fail, runServer, serverArguments, serverHost, tell, usage, warnOfJavaSettings } from "./process.ts";

/** zookeeper-server-start.sh zookeeper.properties */
const [configPath] = serverArguments(process.argv);
if (configPath === undefined) fail(usage("zookeeper-server-start.sh [-daemon] zookeeper.properties"));
const options = readJavaOptions(process.env);
for (const option of options.values()) tell("info", `${quoteProperty(option)}, from ${option.origin}`);
warnOfJavaSettings(new Set(Array.from(options.values(), ({ origin }) => origin)));
const host = serverHost();
void runServer(async () => {
  const member = await ObservedMember.start(host, configPath, options);
  return { stop: () => member.close() };
});
