import { expect, test } from "vitest";
import { RENEW_FIRST } from "../finding.ts";
import { checkAddresses } from "./check-addresses.ts";
import { checkSecurity } from "./check-security.ts";

const DAY_MS = 86_400_000;
const where = "ZooKeeper's client port";

/** A member that does not respond, with a certificate for 90 days. */
function factsWith(daysLeft: number, isGenerated: boolean) {
  const dates = { expiresMs: 0, remainingMs: daysLeft * DAY_MS, lifetimeMs: 90 * DAY_MS };
  const tlsProblems = daysLeft < 0 ? [{ where, fails: true, reason: "it has expired", action: "run openssl" }] : [];
  const security = { plaintext: [], certificates: [{ where, subject: "CN=a", isGenerated, ...dates }], tlsProblems };
  const settings = { client: { host: "a", port: 2181, isOwn: true }, state: { kind: "silent" } };
  return { nodes: [{ member: { security, settings } }] };
}

test("warns only in the last tenth of a short-lived certificate, as status does", () => {
  expect(checkSecurity(factsWith(10, false))).toEqual([]);
  expect(checkSecurity(factsWith(8, false))).toMatchObject([{ code: "certificate-expires" }]);
});

test("what an expired certificate has caused points to its renewal", () => {
  expect(checkAddresses(factsWith(-1, true))).toMatchObject([{ fix: RENEW_FIRST }]);
  expect(checkSecurity(factsWith(-1, true))).toMatchObject([{ code: "certificate-expired" }, { fix: RENEW_FIRST }]);
  expect(checkSecurity(factsWith(-1, false))).toMatchObject([{ code: "certificate-expired" }, { fix: "Run openssl" }]);
});
