// @isolated
import { TLSSocket } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { EXPIRED, TestAuthority } from "../../../../test/support/security/certificates.ts";
import { reissueAuthority } from "../../tls/certificates.ts";
import { realTls } from "./tls.ts";

const ca = await TestAuthority.create();
const upper = await TestAuthority.create("Upper CA", ca);
const lower = await TestAuthority.create("Lower CA", upper);
const own = await lower.issue("CN=own");

/** Both sides send these issuers. */
function handshake(issuers: TestAuthority[], more = {}): Promise<void> {
  const base = ca.credentials(own);
  const chain = [own.certificate, ...issuers.map(({ root }) => root.certificate)];
  const credentials = { ...base, identity: { ...base.identity!, chain }, ...more };
  return realTls.selfTest({ credentials, clientAuth: "required" }, credentials);
}

test("accepted and refused handshakes avoid the call with which Node.js leaks the peer's issuers", async () => {
  const leaking = vi.spyOn(TLSSocket.prototype, "getPeerX509Certificate");
  onTestFinished(() => leaking.mockRestore());
  await handshake([lower, upper, ca]);
  await handshake([upper, lower]);
  await handshake([lower, upper], { allowsWeak: true });
  await expect(handshake([lower])).rejects.toThrow("the issuer CN=Upper CA is neither in its chain");
  expect(leaking).not.toHaveBeenCalled();
});

test("issuers out of order are also accepted where weak certificates are allowed", async () => {
  await expect(handshake([upper, lower], { allowsWeak: true })).resolves.toBeUndefined();
});

test("a refusal ends although two trusted authorities have signed each other", async () => {
  const dates = { notBefore: new Date("2000-01-01"), notAfter: new Date("2100-01-01") };
  const crossed = await reissueAuthority(upper.root, { subject: "CN=Upper CA", ...dates }, lower.root);
  const credentials = {
    ...ca.credentials(await ca.issue("CN=server")),
    trusted: [lower.root.certificate, crossed.certificate],
  };
  const client = ca.credentials(await lower.issue("CN=old", [], EXPIRED));
  await expect(realTls.selfTest({ credentials, clientAuth: "required" }, client)).rejects.toThrow("CN=old has expired");
});
