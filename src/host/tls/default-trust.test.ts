// @isolated
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, expect, test } from "vitest";
import { realHost } from "../real/host.ts";
import { realHttpClient } from "../real/http/http-client.ts";
import { createAuthority, issueCertificate } from "./certificates.ts";
import { loadTrustedOrDefault } from "./default-trust.ts";

const dates = { notBefore: new Date(Date.now() - 60_000), notAfter: new Date(Date.now() + 3_600_000) };
const authority = await createAuthority({ subject: "CN=root", ...dates });
const own = await issueCertificate(authority, { subject: "CN=idp", hosts: ["127.0.0.1"], ...dates });
const directory = mkdtempSync(join(tmpdir(), "odradek-trust-"));
const [caFile, otherFile] = [join(directory, "ca.pem"), join(directory, "other.pem")];
writeFileSync(caFile, authority.certificate);
writeFileSync(otherFile, (await createAuthority({ subject: "CN=other", ...dates })).certificate);

const server = createServer({ key: own.key, cert: own.certificate }, (request, response) => {
  if (request.url === "/stall") response.write("{");
  else void text(request).then((body) => response.end(`${request.method} ${request.headers.authorization} ${body}`));
}).listen(0, "127.0.0.1");
await once(server, "listening");
const url = `https://127.0.0.1:${server.address().port}`;
afterAll(() => {
  server.close().closeAllConnections();
  rmSync(directory, { recursive: true });
});

const { disk } = realHost({ logLevel: "silent" });
const naming = (path) => ({ disk, environment: { KAFKA_OPTS: `-Djavax.net.ssl.trustStore=${path}` } });

test("the default trust store applies where no other is set", async () => {
  const { trusted, trustStore } = await loadTrustedOrDefault(naming(caFile), undefined);
  expect(trusted.map((pem) => pem.trim())).toEqual([authority.certificate.trim()]);
  expect(trustStore.name).toBe(`-Djavax.net.ssl.trustStore in KAFKA_OPTS (${caFile})`);
  const set = await loadTrustedOrDefault(naming(caFile), { setting: "s", path: otherFile });
  expect(set.trustStore.path).toBe(otherFile);
});

test("one that does not exist leaves the public authorities, with a warning", async () => {
  const warnings = [];
  const host = { ...naming(`${caFile}x`), log: { warn: (_message, { path }) => warnings.push(path) } };
  expect((await loadTrustedOrDefault(host, undefined)).trusted).toBeUndefined();
  expect(warnings).toEqual([`${caFile}x`]);
});

test("HTTPS requests use it, within their limits", async () => {
  const request = { url, post: { authorization: "Basic x", form: { a: "b c" } }, timeoutMs: 30_000, bytesMax: 100 };
  const client = realHttpClient(naming(caFile));
  expect(await client.request(request)).toEqual({ status: 200, body: Buffer.from("POST Basic x a=b+c") });
  await expect(client.request({ ...request, bytesMax: 3 })).rejects.toThrow("longer than 3 bytes");
  await expect(client.request({ ...request, url: `${url}/stall`, timeoutMs: 200 })).rejects.toThrow("within 200 ms");
  for (const host of [{ disk }, naming(otherFile)])
    await expect(realHttpClient(host).request(request)).rejects.toThrow("the request failed (UNABLE_TO_");
});
