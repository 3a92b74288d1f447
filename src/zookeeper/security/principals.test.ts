import { expect, test } from "vitest";
import { clientNames, memberTargets, peerNames } from "./principals.ts";

test.each([
  [false, false, "kafka/a@OWN"],
  [true, false, "kafka@OWN"],
  [false, true, "kafka/a"],
  [true, true, "kafka"],
])("removing the host (%s) and the realm (%s) gives %s, and leaves a foreign principal whole", (host, realm, name) => {
  const config = {
    securityAuth_to_local: "DEFAULT",
    kerberosRemoveHostFromPrincipal: host,
    kerberosRemoveRealmFromPrincipal: realm,
  };
  expect(["kafka/a@OWN", "kafka/a@OTHER"].map(clientNames(config, "OWN"))).toEqual([name, "kafka/a@OTHER"]);
});

test("only members' principals join the quorum", () => {
  const admit = peerNames(["zk/a@OWN", "learner"], ["a", "B"], "OWN");
  for (const principal of ["zk/b@OWN", "learner@OWN"]) expect(admit(principal)).toBe(principal);
  for (const principal of ["alice@OWN", "zk/c@OWN", "zk/b@OTHER", "learner@OTHER", "zk/b/c@OWN"])
    expect(() => admit(principal)).toThrow("not a member's principal");
});

test("_HOST stands for the peer", () => {
  expect(memberTargets("zk/_HOST", "key")("b")).toMatchObject({ service: "zk", host: "b" });
  expect(memberTargets("zk/all@OWN", "key")("b")).toMatchObject({ service: "zk", host: "all" });
  expect(() => memberTargets("zk", "key")).toThrow("key: expected SERVICE/HOST");
});
