import { expect, test } from "vitest";
import { launchOf } from "./launch.ts";

const read = async (path) => Buffer.from(path === "/etc/env" ? "KAFKA_OPTS=-Djute.maxbuffer=9" : "");
const launch = (command, shown = "", more = {}) =>
  launchOf(
    {
      shown: `LoadState=loaded\nExecStart={ argv[]=${command} ; ignore_errors=no }\n${shown}`,
      unit: "",
      dropIns: "",
      options: "",
      ...more,
    },
    read,
  );

test.each([
  ["/bin/sh -c /k/bin/kafka-server-start.sh /etc/k.properties > /k/log 2>&1", "/etc/k.properties"],
  ["/k/bin/kafka-server-start.sh -daemon config/server.properties", "/k/config/server.properties"],
  ["/z/bin/zkServer.sh start", "/z/conf/zoo.cfg"],
  ["/k/start.sh $HOME/server.properties", undefined],
])("finds the settings of %s", async (command, path) => {
  expect((await launch(command, "WorkingDirectory=/k")).settings?.path).toBe(path);
});

test("tells apart the unit, its drop-ins, its files and the start script", async () => {
  const found = await launch("start", "Environment=A=1 B=2\nEnvironmentFiles=/etc/env (ignore_errors=yes)", {
    unit: "#EnvironmentFile=/old\nEnvironmentFile=-/etc/env",
    dropIns: "Environment=B=2",
    options: "-Djute.maxbuffer=9\n-Dkafka.logs.dir=/x\n-Djava.security.auth.login.config=/k/bin/../jaas",
  });
  expect(found).toMatchObject({
    user: "root",
    variables: new Map(Object.entries({ A: "1", B: "2" })),
    dropInVariables: { B: "2" },
    environmentFiles: ["-/etc/env"],
    environment: { KAFKA_OPTS: "-Djute.maxbuffer=9 -Djava.security.auth.login.config=/k/jaas" },
  });
});
