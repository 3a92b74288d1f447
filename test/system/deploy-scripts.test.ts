import { spawnSync } from "node:child_process";
import { chmodSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { furtherBrokers } from "../../src/run/deploy/cluster-file/brokers.ts";
import { parseClusterFile } from "../../src/run/deploy/cluster-file/load.ts";
import { nodeFiles } from "../../src/run/deploy/node-files/files.ts";
import { userPaths } from "../../src/run/deploy/remote/user-paths.ts";
import { confirmScript, undoScript, uninstallScript, updateScript } from "../../src/run/deploy/roll/scripts.ts";
import type { Scope } from "../../src/run/deploy/survey/questions.ts";
import { surveyServer } from "../../src/run/deploy/survey/server.ts";
import { installUutils } from "../support/deploy/rust-tools.ts";
import { shortOrFull } from "../support/harness/iterations.ts";
import { reportSkipped } from "../support/harness/skipped.ts";

/** The deployer's scripts as root, on a temporary directory. The system's users daemon and bin run the services. */

const isRoot = spawnSync("unshare", ["--mount", "sh", "-ec", "id daemon; id bin; cd /etc/systemd/system"]).status === 0;
if (!isRoot) reportSkipped("the scripts of deploy: they need root and mount namespaces");
const wantsUutils = shortOrFull(false, true);
const lacksCargo = wantsUutils && spawnSync("cargo", ["--version"]).status !== 0;
if (lacksCargo) reportSkipped("the scripts of deploy with uutils: they need cargo");
const COREUTILS = wantsUutils && !lacksCargo ? ["GNU", "uutils"] : ["GNU"];
const SERVICES = ["zookeeper", "kafka"];
const UNITS = { kafka: "User=kafka\n", zookeeper: "User=kafka\n" };

/** Knows the units' users and whether they run. */
const SYSTEMCTL = `#!/bin/sh
case "$1 $3" in
  "show User") grep -s ^User= /etc/systemd/system/$4.service || echo User= ;;
  "show LoadState") echo LoadState=loaded ;;
  is-active*) if [ -e "\${0%/*}/$2" ]; then echo active; else echo inactive; fi ;;
  start*) touch "\${0%/*}/$2" ;;
  stop*) rm -f "\${0%/*}/$2" ;;
esac`;

/** The programs in the directory `tools` come before the system's. */
function serverWith(tools: string) {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "odradek-scripts-")));
  onTestFinished(() => rmSync(root, { recursive: true }));
  chmodSync(root, 0o755);
  const install = `${root}/opt`;
  const run = (script: unknown): string => {
    const mounts = "mount -t tmpfs none /run; mount --bind units /etc/systemd/system";
    const input = `{ set -eo pipefail; umask 022; ${mounts}\n${String(script)}\nexit; }`;
    const env = { PATH: `${root}/stub:${tools}:/usr/bin:/bin:/usr/sbin:/sbin`, LC_ALL: "C" };
    const result = spawnSync("unshare", ["--mount", "bash", "-s"], { cwd: root, env, input, encoding: "utf8" });
    if (result.status !== 0) throw new Error(result.stderr);
    return result.stdout.trim();
  };
  spawnSync("mkdir", ["units", "stub"], { cwd: root });
  run(`
    cat >stub/systemctl <<'END'\n${SYSTEMCTL}\nEND
    chmod +x stub/systemctl
    mkdir -p victim/zookeeper/version-2 victim/apache-kafka
    for file in file myid meta.properties zookeeper/myid apache-kafka/a; do echo broker.id=77 >victim/$file; done
    chmod -R go-rwx victim/*`);
  const victim = () => run("find victim -printf '%p %u:%g %m %s %C@\\n' | sort");
  const before = victim();
  onTestFinished(() => expect(victim()).toBe(before));
  const specOf = (user: string) => {
    const data = { zookeeperData: `${install}/zookeeper`, zookeeperLog: `${install}/log/zookeeper` };
    const paths = {
      install,
      logDirs: [`${install}/logs`],
      chroot: "",
      controllerData: `${install}/controller`,
      ...data,
    };
    const spec = parseClusterFile("hosts: [a]", "c.yaml");
    return { ...spec, user, paths: { ...spec.paths, ...paths } };
  };
  const updateOf = (user: string, id = 1, brokers = 1) => {
    const spec = specOf(user);
    const node = { ...spec.nodes[0]!, id, brokers };
    const services = [...SERVICES, ...furtherBrokers(brokers)];
    const key = { role: "secret", service: "kafka", content: "key", mode: 0o600 };
    const files = [
      ...nodeFiles(spec, node, UNITS, [node]),
      { ...key, path: `${install}/config/security/kafka/node.pem` },
    ];
    return {
      place: node,
      files: files.map((file) => ({ file })),
      enable: [],
      stop: services,
      start: services,
      restart: [],
    } as never;
  };
  const update = (user = "daemon", id = 1, brokers = 1) => run(updateScript(specOf(user), updateOf(user, id, brokers)));
  return {
    root,
    run,
    update,
    deploy: (user = "daemon", id = 1) => {
      update(user, id);
      run(confirmScript(specOf(user)));
    },
    undo: (user = "daemon", brokers = 1) => run(undoScript(specOf(user), updateOf(user, 1, brokers))),
    destroy: () =>
      run(
        uninstallScript(
          specOf("daemon"),
          ["logs", "zookeeper", "log/zookeeper"].map((name) => `${install}/${name}`),
        ),
      ),
    survey: (scope: Scope = "everything") =>
      surveyServer({ run: async (script: unknown) => run(script) } as never, specOf("daemon"), {
        clock: { wallMs: Date.now } as never,
        peers: [],
        scope,
      }),
    asUser: (script: string) => run(`setpriv --reuid daemon --regid daemon --clear-groups sh -ec '${script}'`),
    owners: (paths: string) => run(`cd opt; stat -c %U:%G:%a ${paths}`).split("\n").join(" "),
  };
}

describe.runIf(isRoot).each(COREUTILS)("the scripts of deploy, with the coreutils of %s,", (coreutils) => {
  let tools: string;
  const server = () => serverWith(tools);
  beforeAll(async () => {
    tools = mkdtempSync(join(tmpdir(), "odradek-tools-"));
    chmodSync(tools, 0o755);
    if (coreutils === "uutils") await installUutils(tools);
  }, 1_800_000);
  afterAll(() => rmSync(tools, { recursive: true }));

  test("give the user the data and the keys, and keep the rest root's", async () => {
    const { deploy, owners, run, survey, destroy, root } = server();
    deploy();
    expect(owners("logs log/zookeeper zookeeper/myid config/security/kafka/node.pem")).toBe(
      "daemon:daemon:755 daemon:daemon:755 daemon:daemon:644 daemon:daemon:600",
    );
    expect(owners(". log config config/server.properties ../units/kafka.service")).toBe(
      "root:root:755 root:root:755 root:root:755 root:daemon:640 root:root:644",
    );
    run("mkdir opt/logs/t-0.1-future; echo broker.id=1 >opt/logs/meta.properties");
    const { files, directories, unsafePaths } = await survey();
    expect([String(files.get(`${root}/opt/zookeeper/myid`)), files.size, unsafePaths]).toEqual(["1\n", 6, []]);
    expect(directories.find(({ path }) => path.endsWith("/logs"))).toMatchObject({
      exists: true,
      entries: ["meta.properties", "t-0.1-future"],
      unsettled: [`${root}/opt/logs/t-0.1-future`],
      owner: { brokerId: 1 },
      space: { totalBytes: expect.any(Number) },
    });
    run("touch opt/logs/t-0.1-future/made-by-root");
    destroy();
    expect(run("ls")).not.toContain("opt");
  });

  test("move the data to another user, and back when that is undone", () => {
    const { deploy, update, undo, owners, run, asUser, root } = server();
    deploy();
    asUser(`mkdir -m 700 opt/logs/t-0; touch opt/logs/t-0/0.log; ln -s ${root}/victim opt/logs/t-0/link`);
    run("chown daemon opt/log");
    const all = "logs/t-0 logs/t-0/0.log log/zookeeper config/server.properties config/security/kafka/node.pem";
    update("bin", 2);
    expect(owners(all)).toBe("bin:bin:700 bin:bin:644 bin:bin:755 root:bin:640 bin:bin:600");
    undo("bin");
    expect(owners(all)).toBe("daemon:daemon:700 daemon:daemon:644 daemon:daemon:755 root:daemon:640 daemon:daemon:600");
    expect(run("cat opt/zookeeper/myid")).toBe("1");
  });

  test("find and undo the further brokers that they set up, and leave one that was set up by hand", async () => {
    const { deploy, update, undo, run, survey } = server();
    deploy();
    run(
      "sed s/broker.id=1/broker.id=11/ opt/config/server.properties >opt/config/server-3.properties; touch stub/kafka-3",
    );
    update("daemon", 1, 2);
    const { units, setup } = await survey();
    expect(Object.keys(units).toSorted()).toEqual(["kafka", "kafka-2", "kafka-controller", "zookeeper"]);
    expect(setup.directories["kafka-2"]).toEqual([expect.stringMatching(/\/opt\/logs-2$/)]);
    undo("daemon", 2);
    expect(run("echo opt/config/server* units/* stub/kafka*")).toBe(
      "opt/config/server-3.properties opt/config/server.properties units/kafka.service units/zookeeper.service stub/kafka stub/kafka-3",
    );
  });

  test("do not change the owner of a file with a hard link outside the directory", () => {
    const { deploy, run, owners } = server();
    run("mkdir -p opt/logs; touch outside; ln outside opt/logs/inside");
    deploy();
    expect(owners("logs ../outside")).toBe("daemon:daemon:755 root:root:644");
  });

  test.each(["myid.new", "myid"])("neither write nor read through a link at %s", async (name) => {
    const { deploy, update, undo, asUser, run, survey, root } = server();
    deploy();
    asUser(`ln -sf ${root}/victim/file opt/zookeeper/${name}; ln -s ${root}/victim/file opt/logs/meta.properties`);
    const { files, directories, unsafePaths } = await survey();
    expect([...files.values()].join()).not.toContain("broker.id=77");
    expect(directories.flatMap(({ owner }) => owner ?? [])).toEqual([]);
    expect(unsafePaths).toEqual(name === "myid" ? [expect.stringContaining("myid can't be read")] : []);
    update("daemon", 2);
    expect(run("cat opt/zookeeper/myid; grep -rl id=77 opt/.deploy || true")).toBe("2");
    asUser(`ln -sf ${root}/victim/file opt/zookeeper/${name}`);
    undo();
  });

  test("do not follow a link in the place of a data directory", async () => {
    const { deploy, update, asUser, run, survey, destroy, root } = server();
    deploy();
    // As docs/operate/servers.md leaves it.
    run("chown daemon opt/log");
    asUser(
      `rmdir opt/log/zookeeper; ln -s ${root}/victim/zookeeper opt/log; ln -s ${root}/victim opt/log/apache-kafka`,
    );
    expect((await survey()).directories.find(({ path }) => path.endsWith("/log/zookeeper"))).toMatchObject({
      exists: false,
      entries: [],
    });
    expect(() => update()).toThrow("log/zookeeper is not a directory that the services can use");
    asUser(`ln -sfn ${root}/victim opt/log/zookeeper`);
    expect(() => update()).toThrow(`daemon can change the link ${root}/opt/log/zookeeper`);
    expect(() => destroy()).toThrow("daemon can change the link");
  });

  test("follow root's links, and the user's to a directory of its own", () => {
    const { deploy, run, owners } = server();
    run(`mkdir -p release/log disk/logs disk/zk; ln -s release opt; ln -s ../disk/logs opt/logs
      ln -s ../../disk/zk opt/log/zookeeper; chown daemon release/log disk/zk`);
    deploy();
    expect(owners("../disk/logs zookeeper/myid")).toBe("daemon:daemon:755 daemon:daemon:644");
  });

  test("take an installation away from the user, with whatever it left there", async () => {
    const { deploy, update, undo, run, asUser, owners, survey, root } = server();
    deploy();
    run("chown -R daemon:daemon opt; chmod 700 opt");
    asUser(`cd opt; ln -sf ${root}/victim/file config/server.properties.new; ln -sf ${root}/victim/file package.json
      ln -sf ${root}/victim/file config/security/kafka/node.pem
      mkdir -p .deploy/undo/files/etc/systemd/system; echo User=root >.deploy/undo/files/etc/systemd/system/kafka.service`);
    expect([...(await survey()).files.values()].join()).not.toContain("broker.id=77");
    update();
    expect(owners(". config config/security/kafka .deploy")).toBe(
      "root:daemon:750 root:daemon:755 root:daemon:755 root:root:700",
    );
    undo();
    expect(run("cat units/kafka.service")).toBe("User=daemon");
    expect([...(await survey()).files.values()].join()).not.toContain("broker.id=77");
  });

  test.each(["config", "config/security", "zookeeper", "logs", "log"])(
    "refuse the user's link at %s of an installation that it owned",
    (name) => {
      const { update, run, asUser, root } = server();
      run("mkdir -p opt/config; chown -R daemon opt");
      asUser(`rm -rf opt/${name}; ln -s ${root}/victim opt/${name}`);
      for (let attempt = 0; attempt < 2; attempt++) expect(() => update()).toThrow(`${root}/opt/${name}`);
    },
  );

  test("put a link back with its owner, and leave its target alone", () => {
    const { deploy, update, undo, run, root } = server();
    deploy();
    run(`ln -sf ${root}/victim/file opt/config/server.properties; ln -sf ${root}/victim opt/config/zookeeper.properties
      /bin/chown -h daemon opt/config/server.properties`);
    const links = () => run("find opt/config -type l -printf '%f %u %l\\n' | sort");
    const before = links();
    update();
    expect(links()).toBe("");
    undo();
    expect(links()).toBe(before);
  });

  test("refuse the user's link to the installation, with a command that gives it to root", async () => {
    const { run, survey, owners } = server();
    run("mkdir release; chown daemon release; ln -s release opt; /bin/chown -h daemon opt");
    const [advice] = (await survey()).unsafePaths!;
    run(/give it to root \((.*)\), and/.exec(advice!)![1]);
    expect([(await survey()).unsafePaths, owners(".")]).toEqual([[], "daemon:root:755"]);
  });

  test("see that the user can write to a directory through a supplementary group", () => {
    const { run, root } = server();
    const group = "cp /etc/group group; echo more:x:54321:daemon >>group; mount --bind group /etc/group";
    const paths = String(userPaths({ user: "daemon" }));
    expect(run(`${group}; mkdir -m 775 shared; chgrp 54321 shared; ${paths}; writer ${root}/shared`)).toBe("daemon");
  });

  test("read the times in milliseconds", async () => {
    const { deploy, run, survey } = server();
    deploy();
    run("touch -d @1700000000.012345678 opt/.deploy/nodes");
    const { clockOffsetMs, rosterWrittenMs } = await survey();
    expect(rosterWrittenMs).toBe(1_700_000_000_012);
    expect([clockOffsetMs.min <= 1, clockOffsetMs.max >= 0]).toEqual([true, true]);
  });

  test("read the same identity in a short survey as in a whole one", async () => {
    const { deploy, run, survey } = server();
    deploy();
    run("printf 'broker.id=1\\ncluster.id=c' >opt/logs/meta.properties; mkdir opt/zookeeper/version-2");
    const identityIn = ({ bootId, setup, units, directories }) => ({
      bootId,
      units,
      setup: { ...setup, memberId: undefined },
      data: directories.flatMap(({ path, entries, owner }) =>
        /logs$|zookeeper$/.test(path) ? { entries, owner } : [],
      ),
    });
    const short = identityIn(await survey("identity"));
    expect(short).toEqual(identityIn(await survey()));
    expect(short.data).toContainEqual({ entries: ["meta.properties"], owner: { brokerId: 1, clusterId: "c" } });
  });

  test("refuse an installation in a directory that the user can write to", async () => {
    const { update, run, survey, root } = server();
    run("chgrp daemon .; chmod g+w .");
    expect((await survey()).unsafePaths).toEqual([expect.stringContaining(`chown -h root ${root})`)]);
    expect(() => update()).toThrow(`daemon can change ${root},`);
  });
});
