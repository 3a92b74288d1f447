import process from "node:process";
import { diagnoseOnSignal } from "../../run/local-cluster/signal-diagnosis.ts";
import { KERBEROS_PROPERTIES } from "../../host/kerberos/login-module.ts";
import { JAAS_FILE_PROPERTY } from "../../lib/java/jaas-file.ts";
import { systemProperties, TRUST_STORE_PROPERTY } from "../../lib/java/java-options.ts";
import { isProxyProperty } from "../../lib/java/java-proxy.ts";
import { hideAssignedSecrets } from "../../lib/text/secrets.ts";
import { ObservedBroker } from "../../run/node/observed-broker.ts";
import { VERSION_LINE } from "../kafka/version.ts";
import { tellLauncher } from "../server/launcher.ts";
import { fail, runServer, serverArguments, serverHost, usage, warnOfJavaSettings } from "../server/process.ts";

/** kafka-server-start.sh server.properties [--override property=value]... */
const [configPath, ...args] = serverArguments(process.argv);
// The title replaces the arguments in the process list. It keeps the words by which the stop scripts find the broker.
const shown = process.argv.map(hideAssignedSecrets);
if (shown.some((argument, index) => argument !== process.argv[index]))
  process.title = [process.argv0, ...shown.slice(1)].join(" ");
if (configPath === undefined || process.argv.includes("--help"))
  fail(usage("kafka-server-start.sh [-daemon] server.properties [--override property=value]..."));
if (process.argv.includes("--version")) {
  console.log(VERSION_LINE);
  // With -daemon, the script takes a silent exit for a failure.
  tellLauncher("running");
  process.exit(0);
}
const used = systemProperties(process.env).filter(
  ({ name }) =>
    name === JAAS_FILE_PROPERTY ||
    KERBEROS_PROPERTIES.includes(name) ||
    name.startsWith(TRUST_STORE_PROPERTY) ||
    name.startsWith("zookeeper.") ||
    isProxyProperty(name),
);
warnOfJavaSettings(new Set(used.map(({ origin }) => origin)), "broker");
const host = serverHost();
const diagnosed = diagnoseOnSignal(host.log);
void runServer(async (signal, askedAgain) => {
  const running = await ObservedBroker.start(host, configPath, args, [], signal);
  diagnosed.push({ name: "broker", observe: () => running.broker });
  return { stop: () => running.stop({ hurry: askedAgain }) };
});
