import { expect, test } from "vitest";
import { javaMonitoring, monitoringWarnings } from "./java-monitoring.ts";

const EXPORTER = "-javaagent:/opt/jmx_prometheus_javaagent.jar";

test.each(["7071", "127.0.0.1:7071", "[::1]:7071"])("an exporter at %s is named beside a JAAS file", (address) => {
  const environment = { KAFKA_OPTS: `-Djava.security.auth.login.config=/jaas.conf ${EXPORTER}=${address}:/rules.yml` };
  expect(monitoringWarnings(environment, "broker")).toEqual([
    expect.stringMatching(`^${EXPORTER} is set .* odradek.metrics.port=7071 `),
  ]);
  expect(monitoringWarnings(environment, "member")[0]).toContain("metricsProvider.httpPort=7071");
});

test.each([
  [{ EXTRA_ARGS: "-javaagent:jolokia.jar=password=hunter2" }, ["-javaagent:jolokia.jar"]],
  [{ JAVA_TOOL_OPTIONS: '"-agentpath:/my apm.so=key=hunter2"' }, ["-agentpath:/my apm.so"]],
  [{ KAFKA_JMX_OPTS: "-Dcom.sun.management.jmxremote.port=9999" }, ["-Dcom.sun.management.jmxremote.port"]],
  [{ KAFKA_JMX_OPTS: "-Dcom.sun.management.jmxremote.port=9999", JMX_PORT: "9999" }, ["JMX_PORT"]],
  [{ KAFKA_JMX_OPTS: "-Dcom.sun.management.jmxremote", JMX_PORT: "" }, []],
])("%j has the sources %j", (environment, sources) => {
  expect(javaMonitoring(environment)).toEqual(sources.map((source) => ({ source })));
});
