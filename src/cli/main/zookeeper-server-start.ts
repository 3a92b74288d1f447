import process from "node:process";
import { diagnoseOnSignal } from "../../run/local-cluster/signal-diagnosis.ts";
import { quoteProperty } from "../../lib/java/properties.ts";
import { ObservedMember } from "../../run/node/observed-member.ts";
import { memberArguments } from "../../zookeeper/config/arguments.ts";
import { readJavaOptions } from "../../zookeeper/config/java-options.ts";
import { runServer, serverArguments, serverHost, tell, warnOfJavaSettings } from "../server/process.ts";

/** zookeeper-server-start.sh zookeeper.properties */

const options = readJavaOptions(process.env);
for (const option of options.values()) tell("info", `${quoteProperty(option)}, from ${option.origin}`);
warnOfJavaSettings(new Set(Array.from(options.values(), ({ origin }) => origin)), "member");
const host = serverHost();
const diagnosed = diagnoseOnSignal(host.log);
void runServer(async () => {
  const given = memberArguments(serverArguments(process.argv), options);
  const member = await ObservedMember.start(host, given.path, given.options);
  diagnosed.push({ name: "member", observe: () => member.member });
  return { stop: () => member.close() };
});
