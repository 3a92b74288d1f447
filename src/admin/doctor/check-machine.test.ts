import { expect, test } from "vitest";
import { OperationalError } from "../../lib/error.ts";
import { loadNode } from "../../run/node/installed/files.ts";
import { checkFiles } from "./check-machine.ts";

const ENSEMBLE = "clientPort=2181\ninitLimit=10\nsyncLimit=5\nserver.1=a:2888:3888\nserver.2=b:2888:3888\n";
const WRITE_ID = "echo N > myid";

test.each([
  ["a missing myid", "/z/zk.properties", "", new OperationalError("ENOENT", "no such file"), WRITE_ID],
  ["an unreadable myid", "/z/zk.properties", "", new OperationalError("EACCES", "denied"), WRITE_ID],
  ["a malformed myid", "/z/zk.properties", "", "one", WRITE_ID],
  ["a myid of no server", "/z/zk.properties", "", "7", WRITE_ID],
  ["another error in a folder called myid", "/myid/zk.properties", "tickTime=x", "1", "Correct that file"],
])("the advice for %s", async (_, zookeeper, setting, myId, advice) => {
  const readFile = async (path: string) => {
    if (path === zookeeper) return Buffer.from(`dataDir=/data\n${ENSEMBLE}${setting}`);
    if (myId instanceof Error) throw myId;
    return Buffer.from(myId);
  };
  const { member } = await loadNode({ disk: { readFile } }, { zookeeper });
  const findings = checkFiles({ nodes: [{ member: { role: "member", ...member } }] });
  expect(findings.map(({ fix }) => fix)).toEqual([expect.stringContaining(advice)]);
});
