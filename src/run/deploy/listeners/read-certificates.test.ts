import { execFileSync } from "node:child_process";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";
import { rootCertificates } from "node:tls";
import { afterAll, expect, test } from "vitest";
import { specOf } from "../../../../test/support/deploy/surveys.ts";
import { temporaryDirectory } from "../../../../test/support/harness/processes.ts";
import { TestAuthority } from "../../../../test/support/security/certificates.ts";
import { filesDisk } from "../../../../test/support/simulated/files-disk.ts";
import { readCertificate } from "./read-certificates.ts";
import { readWanted } from "./wanted.ts";

const NOW = Date.UTC(2030, 0);
const directory = temporaryDirectory();
afterAll(() => directory.remove());

const root = await TestAuthority.create("Root");
const issuing = await TestAuthority.create("Issuing", root);
const { key, certificate: leaf } = await issuing.issue("CN=kafka", ["kafka"]);
const [middle, top] = [issuing.root.certificate, root.root.certificate];
const stranger = await TestAuthority.create("Stranger");

writeFileSync(`${directory.path}/all`, key + leaf + middle + top);
const openssl = (words) => execFileSync("openssl", words.split(" "), { cwd: directory.path });
const pkcs7 = (form) => openssl(`crl2pkcs7 -nocrl -certfile all -outform ${form}`);
const der = (pem) => new X509Certificate(pem).raw;
const encrypted = createPrivateKey(key).export({
  type: "pkcs8",
  format: "pem",
  cipher: "aes-256-cbc",
  passphrase: "secret",
});

/** Each key of the section names a file of that name. */
const read = (files) =>
  readCertificate(filesDisk(files), Object.fromEntries(Object.keys(files).map((one) => [one, one])), NOW);

test.each(
  Object.entries({
    "four files": { file: leaf, key, chain: middle, authority: top },
    "one file, in any order": { file: top + leaf + key + middle },
    "a full chain without its root": { file: leaf + middle, key, authority: stranger.root.certificate + top },
    "a bundle as the authority": { file: leaf, key, authority: middle + top },
    DER: {
      file: der(leaf),
      key: createPrivateKey(key).export({ type: "sec1", format: "der" }),
      chain: der(middle),
      authority: der(top),
    },
    "PKCS7 in DER": { file: pkcs7("DER"), key },
    "PKCS7 in PEM": { file: pkcs7("PEM"), key },
    "PKCS7 as Windows labels it": { file: leaf, key, chain: String(pkcs7("PEM")).replaceAll("PKCS7", "CERTIFICATE") },
    PKCS12: { file: openssl("pkcs12 -export -in all -passout pass:secret"), passwordFile: "\uFEFFsecret\r\n" },
    "an encrypted key": { file: leaf + middle + top, key: encrypted, passwordFile: "secret\n" },
    "UTF-16 with CRLF": { file: Buffer.from(`\uFEFF${leaf + middle + top}`.replaceAll("\n", "\r\n"), "utf16le"), key },
    "a renewal behind the earlier certificate": {
      file: String(openssl("req -x509 -key all -subj /CN=earlier -days 1")) + leaf + middle + top,
      key,
    },
  }),
)("reads %s", async (_, files) => {
  const own = await read(files);
  expect({ key: own.key, chain: own.chain.join("") }).toEqual({ key, chain: leaf + middle + top });
});

test.each([
  [{ file: leaf, key, authority: top }, "the certificate of CN=Issuing, which signed CN=kafka, is missing"],
  [{ file: leaf + middle, key }, "the certificate of CN=Root, which signed CN=Issuing, is missing"],
  [{ file: leaf + middle + top, key, authority: stranger.root.certificate }, "its root authority CN=Root is not in"],
  [{ file: leaf, key: stranger.root.key }, "is for another key"],
  [{ file: leaf, key: encrypted }, "the key is encrypted: name a file with its password as passwordFile"],
  [{ file: leaf, key: encrypted, passwordFile: "wrong" }, "wrong key password"],
  [{ file: der(leaf).subarray(0, 100), key }, "the content is damaged"],
])("names what is wrong with case %#", async (files, problem) => {
  await expect(read(files)).rejects.toThrow(problem);
});

test.each([
  [rootCertificates[0], "is a public authority"],
  [leaf, "is not that of an authority"],
])("refuses an unfit authority for clients (%#)", async (pem, problem) => {
  const spec = specOf(
    "1=a",
    "security: true\nlisteners: { x: { port: 9095, login: certificate, clientAuthority: /ca } }",
  );
  const { findings } = await readWanted(filesDisk({ "/ca": pem }), spec, [], NOW);
  expect(findings).toMatchObject([{ severity: "problem", message: expect.stringContaining(problem) }]);
});
