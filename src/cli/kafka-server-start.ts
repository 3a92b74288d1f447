import process from "node:process";
import { ObservedBroker } from "../node/observed-broker.ts";
import { fail, runServer, serverArguments, serverHost, usage, warnOfJavaSettings } from "./process.ts";

/** kafka-server-start.sh server.properties [--override property=value]... */
const [configPath, ...args] = serverArguments(process.argv);
if (configPath === undefined)
  fail(usage("kafka-server-start.sh [-daemon] server.properties [--override property=value]..."));
warnOfJavaSettings();
const host = serverHost();
void runServer((signal) => ObservedBroker.start(host, configPath, args, [], signal));
