import { expect, test } from "vitest";
import { OperationalError } from "../../lib/error.ts";
import { readJavaOptions } from "./java-options.ts";
import { loadMemberConfig } from "./load.ts";

function disk(files: Record<string, string>): { readFile(path: string): Promise<Buffer> } {
  return {
    readFile: (path) => {
      const text = files[path];
      return text === undefined
        ? Promise.reject(new OperationalError(path === "/locked" ? "EACCES" : "ENOENT", `no ${path}`))
        : Promise.resolve(Buffer.from(text, "latin1"));
    },
  };
}

const servers = "server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\n";

test("reads the config file, myid and the dynamic file, whose name carries the version", async () => {
  const files = {
    "/zoo.cfg": "dataDir= /d \ninitLimit=1\nsyncLimit=1\ndynamicConfigFile=/zoo.cfg.dynamic.100000002",
    "/d/myid": "3\n",
    "/zoo.cfg.dynamic.100000002": servers,
  };
  const { config } = await loadMemberConfig(disk(files), "/zoo.cfg");
  expect(config).toMatchObject({ myId: 3, ensemble: { version: 0x1_0000_0002 }, self: { host: "c" } });
});

test("reads JVM options from the environment, and the file overrides them", async () => {
  const options = readJavaOptions({
    KAFKA_OPTS: "-Dfoo=1 -Djute.maxbuffer=8388608 -Dzookeeper.extendedTypesEnabled=true",
    SERVER_JVMFLAGS: "-Dzookeeper.snapCount=5 -Dzookeeper.dataDir=/x -Xmx1g",
  });
  const { config, warnings } = await loadMemberConfig(
    disk({ "/zoo.cfg": "dataDir=/d\nsnapCount=7" }),
    "/zoo.cfg",
    options,
  );
  expect(config).toMatchObject({ juteMaxbuffer: 8_388_608, extendedTypesEnabled: true, snapCount: 7, dataDir: "/d" });
  expect(warnings).toEqual([]);
});

test("a standalone member needs no myid", async () => {
  expect((await loadMemberConfig(disk({ "/zoo.cfg": "dataDir=/d" }), "/zoo.cfg")).config.mode).toBe("standalone");
});

test("reports which file cannot be read and why", async () => {
  await expect(loadMemberConfig(disk({}), "/zoo.cfg")).rejects.toThrow("cannot read /zoo.cfg: no such file");
  await expect(loadMemberConfig(disk({}), "/locked")).rejects.toThrow("cannot read /locked: no /locked");
  const missing = { "/zoo.cfg": "dataDir=/d\ndynamicConfigFile=/gone" };
  await expect(loadMemberConfig(disk(missing), "/zoo.cfg")).rejects.toThrow("cannot read /gone");
});
