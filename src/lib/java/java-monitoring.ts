import { javaOptions, type Environment } from "./java-options.ts";

export interface JavaMonitoring {
  /** Without an agent's arguments, which may hold a secret. */
  readonly source: string;
  /** Set for Prometheus's JMX exporter, whose port the metrics endpoint can take over. */
  readonly exporterPort?: number | undefined;
}

const JMX_VARIABLES = ["JMX_PORT", "JMXPORT"];
const JMX_OPTION = "-Dcom.sun.management.jmxremote.port";

/** The agents and the remote JMX that the variables and further options ask for. They all need a JVM. */
export function javaMonitoring(environment: Environment, further: readonly string[] = []): JavaMonitoring[] {
  const options = [...javaOptions(environment), ...further];
  const agents = new Map(options.flatMap(agentOf).map((agent) => [agent.source, agent]));
  const hasJmxOption = options.some((option) => option.startsWith(`${JMX_OPTION}=`));
  const jmx = JMX_VARIABLES.find((name) => (environment[name] ?? "") !== "") ?? (hasJmxOption ? JMX_OPTION : undefined);
  return [...agents.values(), ...(jmx === undefined ? [] : [{ source: jmx }])];
}

function agentOf(option: string): JavaMonitoring[] {
  const [, source, agentArguments = ""] = /^(-(?:javaagent|agentpath):[^=]+)=?(.*)$/s.exec(option) ?? [];
  if (source === undefined) return [];
  // [HOST:]PORT:FILE
  const port = /^(?:\[[^\]]*\]:|[^:]*:)??(\d{1,5}):/.exec(agentArguments)?.[1];
  const isExporter = port !== undefined && /prometheus|exporter/i.test(source);
  return [{ source, exporterPort: isExporter ? Number(port) : undefined }];
}

const ENDPOINT_SETTINGS = {
  broker: (port = 9404) => `odradek.metrics.port=${port}`,
  member: (port = 7000) =>
    "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider and " +
    `metricsProvider.httpPort=${port}`,
};

export function monitoringWarnings(environment: Environment, server: keyof typeof ENDPOINT_SETTINGS): string[] {
  return javaMonitoring(environment).map(
    ({ source, exporterPort }) =>
      `${source} is set and has no effect: there is no JVM here. Its monitoring is replaced by the Prometheus endpoint, ` +
      `as with ${ENDPOINT_SETTINGS[server](exporterPort)} (docs/operate/monitoring.md)`,
  );
}
