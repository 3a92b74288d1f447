import { expect, test } from "vitest";
import { counting } from "../../../test/support/requests/work-counter.ts";
import { WORST_RECONFIGS } from "../../../test/support/requests/worst-zookeeper-requests.ts";
import { must } from "../../lib/assert.ts";
import { formatEnsemble, parseEnsemble } from "./ensemble.ts";
import { changedEnsemble, type MembershipChange } from "./reconfig-request.ts";

const THREE = "server.1=a:1:2;3\nserver.2=b:1:2;3\nserver.3=c:1:2;c:3\n";

/** The new config's text, or the reason for the refusal. */
function changed(change: Partial<MembershipChange>, current = THREE, standaloneEnabled = true): string {
  const result = changedEnsemble(
    must(parseEnsemble(current), "config"),
    { joiningServers: null, leavingServers: null, newMembers: null, ...change },
    { version: 0x100000005, standaloneEnabled },
  );
  return typeof result === "string" ? result : formatEnsemble(result);
}

test("an incremental change removes members first, and then adds or replaces them", () => {
  expect(changed({ leavingServers: " 3, 9,", joiningServers: "4=c:1:2;c:3, server.1 = [::1]:5:6:Observer;7" })).toBe(
    "server.1=[::1]:5:6:observer;0.0.0.0:7\nserver.2=b:1:2:participant;0.0.0.0:3\n" +
      "server.4=c:1:2:participant;c:3\nversion=100000005",
  );
});

test("a whole config may have groups, and its own version is ignored", () => {
  expect(
    changed({ newMembers: "server.1=a:1:2,server.2=b:1:2\ngroup.1=1:2,weight.2=3,version=7", leavingServers: "1" }),
  ).toBe(
    "server.1=a:1:2:participant\nserver.2=b:1:2:participant\ngroup.1=1:2\nweight.1=1\nweight.2=3\nversion=100000005",
  );
});

test.each<[Partial<MembershipChange>, string]>([
  [{ leavingServers: "one" }, "must be ids"],
  [{ leavingServers: "1,2" }, "requires standaloneEnabled=false"],
  [{ leavingServers: "1,2,3" }, "no participant"],
  [{ joiningServers: "d:1:2;3" }, "must be server.N="],
  [{ joiningServers: "4=d:1;3" }, "server.4: expected host:port:port"],
  [{ joiningServers: "4=d:1:2" }, "needs a client port"],
  [{ joiningServers: "4=c:3:4;5" }, "uses an address of server.3"],
  [{ joiningServers: "4=d\nclientPort 1:1:2;3" }, "invalid host name"],
  [{ newMembers: "" }, "no participant"],
  [{ newMembers: "server.1=a:1:2,server.2=b:1:2,dataDir=/" }, "only server.N, group.N and weight.N"],
  [{ newMembers: "server.1=a:1:2,server.2=\\u0" }, "backslash"],
])("%j is refused", (change, reason) => {
  expect(changed(change)).toContain(reason);
});

test("a config with groups cannot be changed incrementally", () => {
  expect(changed({ leavingServers: "3" }, `${THREE}group.1=1:2:3`)).toContain("replaced as a whole");
});

test.each(Object.entries(WORST_RECONFIGS))("the work for %s is bounded", async (_name, { change, reason }) => {
  const counter = { work: 0 };
  await counting(counter, async () => expect(changed(change)).toContain(reason ?? "version=100000005"), {
    scans: true,
  });
  expect(counter.work).toBeLessThan(800_000);
});
