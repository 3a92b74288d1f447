// @isolated
import { generateKeyPairSync, X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { createAuthority, issueCertificate } from "./certificates.ts";
import { subjectOf } from "./peer-certificate.ts";

const dates = { notBefore: new Date("2049-12-31T23:59:59Z"), notAfter: new Date("2050-01-01T00:00:00Z") };
const authority = await createAuthority({ subject: "CN=root", ...dates });

test("OpenSSL reads from an issued certificate what was requested", async () => {
  const subject = "CN=Zoë,OU=a\\,b,DC=org";
  const hosts = ["kafka.example", "10.0.0.1", "::1", "2001:db8::", "fe80::a:b%eth0", "::ffff:1.2.3.4"];
  const own = new X509Certificate((await issueCertificate(authority, { subject, hosts, ...dates })).certificate);
  const root = new X509Certificate(authority.certificate);
  expect([own.checkIssued(root), own.verify(root.publicKey), own.ca, root.ca]).toEqual([true, true, false, true]);
  expect([new Date(own.validFrom), new Date(own.validTo)]).toEqual([dates.notBefore, dates.notAfter]);
  expect([own.subject, subjectOf(own)]).toEqual(["DC=org\nOU=a\\,b\nCN=Zoë", subject]);
  expect(own.subjectAltName.split(", ")).toEqual([
    "DNS:kafka.example",
    "IP Address:10.0.0.1",
    "IP Address:0:0:0:0:0:0:0:1",
    "IP Address:2001:DB8:0:0:0:0:0:0",
    "IP Address:FE80:0:0:0:0:0:A:B",
    "IP Address:0:0:0:0:0:FFFF:102:304",
  ]);
});

test("an authority with another kind of key is refused", async () => {
  const key = generateKeyPairSync("ed25519").privateKey.export({ type: "pkcs8", format: "pem" });
  await expect(issueCertificate({ ...authority, key }, { subject: "CN=a", ...dates })).rejects.toThrow("not an EC key");
});
