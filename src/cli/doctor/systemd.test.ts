import { expect, test } from "vitest";
import { overridesOf, parseUnits, unitsOf } from "./systemd.ts";

const unit = (name: string, command: string, rest: string) =>
  `ExecStart={ path=${command.split(" ")[0]} ; argv[]=${command} ; ignore_errors=no ; start_time=[n/a] ; pid=0 }\nId=${name}\n${rest}\n`;

const SHOWN = [
  unit(
    "kafka.service",
    "/opt/kafka/bin/kafka-server-start.sh config/server.properties --override broker.id=2",
    "LimitNOFILE=4096\nWorkingDirectory=/opt/kafka\nUser=kafka\nActiveState=failed\nUnitFileState=disabled\nNeedDaemonReload=yes",
  ),
  unit("zk.service", "/opt/kafka/bin/zkServer.sh start", "LimitNOFILE=infinity\nWorkingDirectory=\nUser="),
  unit("kafka-exporter.service", "/usr/bin/exporter /opt/kafka/config/server.properties", ""),
].join("\n");

test("finds the unit of a config file in the output of systemctl show", async () => {
  const units = await parseUnits(SHOWN, () => Promise.resolve(998));
  const ofBroker = await unitsOf(units, "/opt/kafka/config/server.properties");
  expect(ofBroker).toMatchObject([
    {
      name: "kafka.service",
      fileState: "disabled",
      activeState: "failed",
      needsReload: true,
      openFileLimit: 4096,
      user: { name: "kafka", uid: 998 },
    },
  ]);
  expect(ofBroker.flatMap(overridesOf)).toEqual(["--override", "broker.id=2"]);
  expect(await unitsOf(units, "/opt/kafka/config/zookeeper.properties")).toMatchObject([
    { name: "zk.service", openFileLimit: undefined, user: undefined },
  ]);
  expect(await unitsOf(units, "/srv/other/config/server.properties")).toEqual([]);
});
