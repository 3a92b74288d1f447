// @isolated
import { expect, test } from "vitest";
import { EXPIRED, TestAuthority } from "../../../test/support/security/certificates.ts";
import { createAuthority, issueCertificate } from "./certificates.ts";
import { expiryNotices, ownCertificates } from "./expiry.ts";

const ca = await TestAuthority.create();
const day = (days: number): Date => new Date(Date.UTC(2030, 0, 1) + days * 86_400_000);
const messagesOn = (days: number, credentials): string[] =>
  expiryNotices(ownCertificates("a port", credentials, day(days).getTime())).map(({ message }) => message);

test.each([
  [825, 794, 796, "in 29 days, on 2032-04-05"],
  [90, 80, 82, "in 8 days, on 2030-04-01"],
  [1, 0.85, 0.95, "within 2 hours, on 2030-01-02 at 00:00 UTC"],
])("a certificate for %d days is not reported on day %d, but on day %d", async (life, quiet, due, text) => {
  const credentials = ca.credentials(await ca.issue("CN=a", [], { notBefore: day(0), notAfter: day(life) }));
  expect(messagesOn(quiet, credentials)).toEqual([]);
  expect(messagesOn(due, credentials)).toEqual([`The certificate CN=a of a port expires ${text}.`]);
});

test("an authority is reported only if the certificate depends on its dates", async () => {
  const old = await createAuthority({ subject: "CN=old", ...EXPIRED });
  const trusted = [old.certificate, ca.root.certificate];
  const own = await issueCertificate(old, { subject: "CN=a", notBefore: day(0), notAfter: day(99) });
  expect(messagesOn(1, { ...ca.credentials(own), trusted })).toEqual([
    "The certificate authority CN=old of a port expired on 2001-01-01.",
  ]);
  expect(messagesOn(1, { ...ca.credentials(own), trusted, allowsWeak: true })).toEqual([]);
  expect(messagesOn(1, { ...ca.credentials(await ca.issue("CN=b")), trusted })).toEqual([]);
});
