import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { startApacheZooKeeper, type ApacheZooKeeper } from "../support/apache/apache-zookeeper.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run, type Finished } from "../support/harness/processes.ts";

/** Compares our zookeeper-shell.sh with Kafka 2.7.1's, on one Apache ZooKeeper 3.5.9 server. */

const classPath = await apacheKafkaClassPath("2.7.1");
const env = { TZ: "Asia/Shanghai" };
let server: ApacheZooKeeper | undefined;

beforeAll(async () => {
  if (classPath !== undefined) server = await startApacheZooKeeper({ classPath });
});
afterAll(() => server?.stop());

async function both(args: readonly string[], input = "", chroot = ""): Promise<{ ours: Finished; apache: Finished }> {
  const connect = `127.0.0.1:${server?.port}${chroot}`;
  const main = jvm(classPath ?? "", "org.apache.zookeeper.ZooKeeperMainWithTlsSupportForKafka", [
    "-Dfile.encoding=UTF-8",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=off",
  ]);
  return {
    apache: await run(JAVA, [...main, "-server", connect, ...args], { input, env }),
    ours: await run(join(packageRoot, "bin/zookeeper-shell.sh"), [connect, ...args], { input, env }),
  };
}

/** Apache prints events from another thread, so they are compared apart from the lines that they fall between. */
function comparable({ code, stdout, stderr }: Finished) {
  const event = /\nWATCHER::\n|\nWatchedEvent .*\n/g;
  return {
    code,
    // Whether the last event is printed before the JVM exits is a race.
    events: stdout.match(event)?.filter((text) => text.includes("state:") && !text.includes("state:Closed")),
    stdout: stdout
      .replaceAll(event, "")
      .replaceAll(/(Zxid|Owner) = 0x(?!0\n)[0-9a-f]+/g, "$1 = 0x…")
      .replaceAll(/time = \w{3} \w{3} \d\d \d\d:\d\d:\d\d (\w+) 2\d{3}/g, "time = … $1")
      .split("\n"),
    stderr: stderr.split("\n").filter((line) => !line.startsWith("SLF4J")),
  };
}

const SESSION = String.raw`
create /a hello
create /a again
create /missing/b
create /a/empty
create -s /a/n- "two words"
create -es /a/e- 'x "y"'
create -c /a/box
create -c -e /a/box2
create -t 1000 /a/ttl
create -t 0 /a/ttl
create -t soon /a/ttl
create -e -t 5 /a/ttl
create /a/中文 你好
create /a/acl x world:anyone:crx,ip:127.0.0.1:cdrwa
create /a/acl2 x nonsense,unknown:x:r
create /a/empty/deep
create
create -x /a
create -t
get /a/中文
get /a/empty
get /a/n-0000000001
get -s /a
get /missing
get a
get /a/
get /a//b
get /a/../b
get /a/.
get -s /zookeeper
ls /a
ls -s /a
ls -R /a
ls2 /a/empty
ls /missing
ls
stat /a/e-0000000002
stat /missing
set /a new
set -s -v 1 /a newer
set -v 7 /a x
set /a -1
set /a -- -1
set /a
getAcl /a/acl
getAcl -s /a/empty
addauth digest ada:secret
setAcl /a/acl auth::cdrwa
getAcl /a/acl
setAcl -R /a/empty world:anyone:cdra
getAcl /a/empty/deep
set /a/empty x
setAcl -v 9 /a world:anyone:r
get -w /a
set /a watched
ls /a true
create /a/child
stat -w /a/later
create /a/later
get /a/later watch
delete /a/later
ls -w /a
removewatches /a -c
get -w /a
removewatches /a
removewatches /a
sync /
printwatches
setquota -n 5 /a/empty
setquota -b 100 /a/child
listquota /a/child
delquota /a/child
listquota /a/empty
delquota -n /a/empty
listquota /a/empty
delquota /a/empty
listquota /a/empty
delquota /a/empty
ls /zookeeper/quota
config
config -c
reconfig
reconfig -add x -members y
reconfig -remove 1
redo 0
redo 999
history
delete /a
delete -v 9 /a/child
delete -v 0 /a/child
rmr /a/empty
deleteall /missing
deleteall /a
ls /
help
close
ls /
connect
ls /
delete /missing
quit
`;

test.skipIf(classPath === undefined)("a piped session prints what Apache's prints", async () => {
  const { ours, apache } = await both([], SESSION);
  expect(apache.stderr).toContain("Created /a/中文");
  expect(comparable(ours)).toEqual(comparable(apache));
});

test.skipIf(classPath === undefined).each([
  ["ls -R /", "/zookeeper"],
  ["-timeout 5000 get /missing", ""],
  ["nonsense", ""],
])("one command: %s", async (line, chroot) => {
  const { ours, apache } = await both(line.split(" "), "", chroot);
  // Apache may exit before it has printed the connection's event.
  expect({ ...comparable(ours), events: [] }).toEqual({ ...comparable(apache), events: [] });
});
