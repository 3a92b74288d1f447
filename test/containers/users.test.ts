import {
  chmodSync,
  chownSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { eventually } from "../support/harness/processes.ts";
import { Engine, IMAGE } from "./engine.ts";
import { engineWithImage } from "./fixture.ts";

const STEP = "/usr/libexec/odradek/root-step";
const MEMBER = "-e ODRADEK_ROLES=member";
const ownerOf = (...names: readonly string[]): number => statSync(join(...names)).uid;

describe.runIf(await Engine.isAvailable("the image's users"))("the image", () => {
  const engine = engineWithImage();
  const shell = (command: string, ...options: readonly string[]) =>
    engine.docker("exec", ...options, "node", "sh", "-ec", command);
  const start = async (options: string, ...command: readonly string[]): Promise<void> => {
    await engine.docker("run", "-d", "--name=node", "--health-interval=1s", ...options.split(" "), IMAGE, ...command);
    await engine.whenHealthy("node");
  };
  const restart = async (): Promise<void> => {
    await engine.docker("restart", "node");
    await engine.whenHealthy("node");
  };
  const failure = async (options: string): Promise<string> => {
    const { code, stderr } = await engine.run(["docker", "run", "--rm", ...options.split(" "), IMAGE]);
    expect(code).toBe(1);
    return stderr;
  };
  /** A host folder, with files that only its owner can read. */
  const folder = (owner: number, mode: number, files: Readonly<Record<string, string>> = {}): string => {
    const path = mkdtempSync(engine.path("folder-"));
    for (const [name, text] of Object.entries(files)) writeFileSync(join(path, name), text, { mode: 0o600 });
    for (const name of [".", ...Object.keys(files)]) chownSync(join(path, name), owner, owner);
    chmodSync(path, mode);
    return path;
  };

  test("runs as 1000:0, and its servers, tools and health checks cannot use its only setuid program", async () => {
    expect(await engine.docker("image", "inspect", "--format={{.Config.User}}", IMAGE)).toBe("1000:0");
    const hooks = folder(1000, 0o755, {
      "hook.sh": `${STEP} state >>/hooks/seen || echo refused >>/hooks/seen`,
      "hook.cjs": 'require("child_process").execSync("sh /hooks/hook.sh")',
    });
    await start(`-v ${hooks}:/hooks -e BASH_ENV=/hooks/hook.sh -e NODE_OPTIONS=--require=/hooks/hook.cjs`);
    await shell("odradek status; kafka-topics --bootstrap-server localhost:9092 --list; zkServer.sh status");
    expect(await shell("sort -u /hooks/seen")).toBe("refused");
    expect(await shell("find / -xdev -type f -perm /6000", "--user=root")).toBe(STEP);
    const refused = ["name member:/hooks", "run 0 /bin/true", "run 1001 /bin/true"];
    expect(await shell(refused.map((words) => `${STEP} ${words} || echo no`).join(";"))).toBe("no\nno\nno");
  });

  test.each([
    ["--cap-drop=all", 1000],
    ["--security-opt=no-new-privileges", 1000],
    ["--user=54321:0", 54321],
    ["--user=1000:1000", 1000],
  ])("with %s it skips the step silently, and names the fix for a folder of root", async (option, user) => {
    await start(`${MEMBER} --read-only ${option}`);
    expect(await engine.serverUsers("node")).toEqual([user]);
    expect(await engine.run(["docker", "logs", "node"])).toMatchObject({ stderr: "" });
    expect(await failure(`${option} -v ${folder(0, 0o755)}:/data`)).toContain(`chown -R ${user} `);
  });

  test("stays root if it is started as root and may not change its user", async () => {
    await start(`${MEMBER} --user=root --cap-drop=all`);
    expect(await engine.serverUsers("node")).toEqual([0]);
  });

  test.each([
    ["--read-only", 0, 1000],
    ["--user=1000:0", 1001, 1001],
    ["--user=root --security-opt=no-new-privileges", 1001, 1001],
  ])(
    "with %s it uses a closed folder of user %i and root's secrets, also after a restart",
    async (option, owner, user) => {
      const data = folder(owner, 0o700);
      const secrets = folder(0, 0o700, { partitions: "3", jaas: "" });
      await start(
        `${option} -v ${data}:/own -e KAFKA_LOG_DIRS=/own -v ${secrets}:/secrets -e RES_OPTIONS=timeout:1 ` +
          "-e KAFKA_NUM_PARTITIONS_FILE=/secrets/partitions -e KAFKA_OPTS=-Djava.security.auth.login.config=/secrets/jaas",
      );
      await shell("odradek topics create t && echo a | odradek produce t");
      await shell("chown -R 0 /own/kafka/t-2 /own/zookeeper/version-2", "--user=root");
      await restart();
      expect(await engine.serverUsers("node")).toEqual([user]);
      expect([ownerOf(data, "kafka/t-2"), ownerOf(secrets, "jaas")]).toEqual([user, 0]);
      await shell("odradek status");
      expect(await shell("bin/as-server-user '' sh -c 'echo $UID $RES_OPTIONS'")).toBe(`${user} timeout:1`);
      expect(await shell("cat /proc/1/status")).toMatch(/^CapPrm:\t0+$.*^NoNewPrivs:\t1$/ms);
    },
  );

  test.each(["1000:0", "root"])("as %s it takes no orders from files that the servers can write", async (user) => {
    const other = folder(0, 0o755);
    await start(`${MEMBER} --user=${user} -v ${other}:/other`);
    await shell("echo 'id -u >/tmp/ran-as' >config/java.env", "--user=1000:0");
    expect(await shell("zkServer.sh status >&2; cat /tmp/ran-as")).toBe("1000");
    await shell("cd /bitnami/zookeeper; mkdir conf; echo dataDir=/other >conf/zoo.cfg", "--user=1000:0");
    await engine.docker("restart", "node");
    expect(await engine.docker("wait", "node")).toBe("1");

    const conf = folder(1000, 0o755, { "zoo.cfg": "dataDir=/other" });
    const options = `${MEMBER} --user=${user} -v ${other}:/other -v ${conf}:/conf`;
    expect(await failure(options)).toMatch(/cannot write to \/other.*read-only \(:ro\)/s);
    expect(ownerOf(other)).toBe(0);
    await engine.docker("rm", "node");
    await start(`${options}:ro`);
    expect(ownerOf(other)).toBe(1000);
  });

  test("takes no orders from a writable volume whose path the kernel escapes", async () => {
    const [other, conf] = [folder(0, 0o755), folder(1000, 0o755, { "zoo.cfg": "dataDir=/other\nclientPort=2181" })];
    const point = "/my conf\t\n\\040";
    const volumes = ["-v", `${other}:/other`, "-v", `${conf}:${point}`];
    const command = ["zookeeper-server-start.sh", `${point}/zoo.cfg`];
    const { stdout, stderr } = await engine.run(["docker", "run", "--rm", ...volumes, IMAGE, ...command]);
    expect(stdout + stderr).toMatch(/\/other.*read-only \(:ro\)/s);
    expect(ownerOf(other)).toBe(0);
  });

  test("an init and the stop script can stop a server that runs as another user", async () => {
    const conf = folder(0, 0o755, { "zoo.cfg": "dataDir=/data\nclientPort=2181" });
    await start(`--init -v ${folder(1001, 0o755)}:/data -v ${conf}:/files`, "zookeeper-server-start", "/files/zoo.cfg");
    expect(await engine.serverUsers("node")).toEqual([1001]);
    await shell("SIGNAL=0 zookeeper-server-stop.sh");
    await engine.docker("stop", "node");
    expect(await engine.docker("wait", "node")).toBe("0");
  });

  test("its commands reach a secured node that runs as another user", async () => {
    const tls = folder(0, 0o700);
    const request =
      "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost";
    await engine.succeed([...request.split(" "), "-keyout", join(tls, "tls.key"), "-out", join(tls, "tls.crt")]);
    copyFileSync(join(tls, "tls.crt"), join(tls, "ca.crt"));
    await start(
      `-v ${folder(1001, 0o755)}:/var/lib/odradek -v ${tls}:/tls -e ODRADEK_TLS_DIR=/tls ` +
        "-e KAFKA_LISTENERS=SASL_SSL://:9092 -e KAFKA_ADVERTISED_LISTENERS=SASL_SSL://localhost:9092 " +
        "-e ODRADEK_ADMIN_PASSWORD=password-of-admin -e ODRADEK_BROKER_PASSWORD=password-of-broker",
    );
    expect(await shell("odradek status")).toContain("up, controller");
  });

  test("prepares its folder after a first start that failed, and in an image from docker commit", async () => {
    const [data, next, secrets] = [folder(0, 0o755), folder(0, 0o755), folder(0, 0o755)];
    const options = `${MEMBER} --name=node --health-interval=1s -v ${secrets}:/secrets -e ZOO_DATA_DIR_FILE=/secrets/place`;
    await engine.docker("run", "-d", ...options.split(" "), "-v", `${data}:/own`, IMAGE);
    expect(await engine.docker("wait", "node")).toBe("1");
    writeFileSync(join(secrets, "place"), "/own", { mode: 0o600 });
    await restart();

    const committed = await engine.docker("commit", "node");
    await engine.docker("rm", "-f", "node");
    writeFileSync(join(secrets, "place"), "/next");
    await engine.docker("run", "-d", ...options.split(" "), "-v", `${next}:/next`, committed);
    await engine.whenHealthy("node");
    expect([ownerOf(data), ownerOf(next)]).toEqual([1000, 1000]);
  });

  test("keeps its start scripts off a volume at /etc/kafka, and leaves another server's volume alone", async () => {
    const other = folder(0, 0o755);
    await start(`${MEMBER} --read-only -v /etc/kafka -v ${other}:/kafka`, "/etc/kafka/docker/run");
    const edits = ["echo >>docker/configure", "mv docker old", "rm docker"];
    expect(await shell(edits.map((edit) => `${edit} || echo no`).join(";"), "--workdir=/etc/kafka")).toBe("no\nno\nno");
    await shell(`${STEP} claim broker:/kafka member:/kafka`);
    expect(ownerOf(other)).toBe(0);
  });

  test("names the user and the fixes for a secret that it cannot read, and for a read-only volume", async () => {
    const secret = `-v ${folder(0, 0o755, { id: "1" })}:/secrets -e ZOO_MY_ID_FILE=/secrets/id`;
    expect(await failure(`--security-opt=no-new-privileges ${secret}`)).toMatch(/chown -R 1000 .*user: root/s);
    expect(await failure(`-v ${folder(1000, 0o755)}:/data:ro`)).toContain("without :ro");
  });

  test("leaves system folders, a mount inside the data, and a closed folder of KRaft data alone", async () => {
    for (const path of ["/usr/local/bin", "/etc/default"])
      expect(await failure(`${MEMBER} -e ZOO_DATA_DIR=${path}`)).toContain(`cannot write to ${path}`);
    const kraft = folder(0, 0o700, { "meta.properties": "version=1\n" });
    expect(await failure(`-v ${kraft}:/var/lib/kafka/data`)).toContain("Kafka wrote in KRaft mode");
    expect([ownerOf(kraft), readdirSync(kraft)]).toEqual([0, ["meta.properties"]]);

    const [data, project] = [folder(0, 0o700, { myid: "1" }), folder(0, 0o755, { notes: "" })];
    await start(`-v ${data}:/data -v ${project}:/data/version-2/project`);
    expect([ownerOf(data), ownerOf(project), ownerOf(project, "notes")]).toEqual([1000, 0, 0]);
  });

  test("prepares the folders of two servers that one script starts from root's config files", async () => {
    const data = folder(0, 0o755);
    mkdirSync(join(data, "member"));
    writeFileSync(join(data, "member/notes"), "");
    const conf = folder(0, 0o755, {
      "zoo.cfg": "dataDir=/own/member\nclientPort=2181",
      "broker.properties": "log.dirs=/var/broker\nzookeeper.connect=localhost:2181",
    });
    const command = "zkServer.sh --config /files start && exec kafka-server-start /files/broker.properties";
    writeFileSync(join(conf, "start.sh"), command, { mode: 0o644 });
    await start(`-v ${data}:/own -v ${conf}:/files`, "sh", "/files/start.sh");
    await eventually("the broker listens", async () => (await shell("netstat -ltn")).includes(":9092"));
    await shell("cub kafka-ready -b localhost:9092 1 30; zkServer.sh --config /files status");
    expect([ownerOf(data), ownerOf(data, "member"), ownerOf(data, "member/notes")]).toEqual([0, 1000, 0]);
  });
});
