// @isolated
import { expect, test } from "vitest";
import { TestAuthority } from "../../../test/support/security/certificates.ts";
import { realHost } from "../real/host.ts";
import { checkOwnPort } from "./self-check.ts";

test("cipher suites that do not fit the key are named as the cause", async () => {
  const ca = await TestAuthority.create();
  const credentials = {
    ...ca.credentials(await ca.issue("CN=broker", ["localhost"])),
    versions: ["TLSv1.2"],
    cipherSuites: ["TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"],
  };
  const use = { isForPeers: true, clientAuth: "none", expected: undefined };
  const { failure } = await checkOwnPort(realHost({ logLevel: "silent" }), credentials, use);
  expect(failure?.reason).toMatch(/fails a handshake: no common cipher suite$/);
  expect(failure?.action).toContain("enable a cipher suite for its EC key");
});
