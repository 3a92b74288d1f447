// @isolated
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { temporaryDirectory } from "../../../../test/support/harness/processes.ts";
import { createAuthority, issueCertificate } from "../../tls/certificates.ts";
import { realDisk } from "../disk.ts";
import { realHttpClient } from "./http-client.ts";

const dates = { notBefore: new Date(Date.now() - 60_000), notAfter: new Date(Date.now() + 3_600_000) };
const authority = await createAuthority({ subject: "CN=root", ...dates });
const own = await issueCertificate(authority, { subject: "CN=idp", hosts: ["127.0.0.1", "idp.invalid"], ...dates });
const directory = temporaryDirectory();
writeFileSync(`${directory.path}/ca.pem`, authority.certificate);
afterAll(() => directory.remove());

/** `/STATUS?LOCATION` redirects, and any other path describes its request. */
function answer(request, response) {
  const [, status, location] = /^\/(\d+)\?(.*)/.exec(request.url) ?? [];
  const { authorization = "-", host } = request.headers;
  if (status !== undefined)
    response.writeHead(Number(status), { location: location === "again" ? request.url : location }).end();
  else
    void text(request).then((body) =>
      response.end(`${request.method} ${host} ${request.url} ${authorization} ${body}`),
    );
}

async function serve(server) {
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${server.address().port}`;
}

const plain = () => serve(http.createServer(answer));
const secure = () => serve(https.createServer({ key: own.key, cert: own.certificate }, answer));
const post = { authorization: "secret", form: { a: "b" } };

async function ask(url, { options = "", ...more } = {}) {
  const environment = { KAFKA_OPTS: `-Djavax.net.ssl.trustStore=${directory.path}/ca.pem ${options}` };
  const request = { url, timeoutMs: 30_000, bytesMax: 1000, ...more };
  return String((await realHttpClient({ disk: realDisk, environment }).request(request)).body).trim();
}

async function proxyOptions(scheme, server) {
  return `-D${scheme}.proxyHost=${(await serve(server)).replace(":", ` -D${scheme}.proxyPort=`)}`;
}

test.each([
  [301, "GET", ""],
  [302, "GET", ""],
  [303, "GET", ""],
  [307, "POST", " a=b"],
  [308, "POST", " a=b"],
])("a redirect with %i is followed, and credentials stay with their origin", async (status, method, body) => {
  const [one, other] = [await plain(), await secure()];
  expect(await ask(`http://${one}/${status}?/x`, { post })).toBe(`${method} ${one} /x secret${body}`);
  const away = `http://${one}/${status}?https://u:p@${other}/${status}?/x`;
  expect(await ask(away, { post })).toBe(`${method} ${other} /x -${body}`);
});

test("redirects to http, to other schemes and in a circle are refused", async () => {
  const [one, other] = [await plain(), await secure()];
  await expect(ask(`https://${other}/302?http://${one}/x`)).rejects.toThrow("from https to http");
  await expect(ask(`http://${one}/302?file:///keys`)).rejects.toThrow("redirects to an invalid URL");
  await expect(ask(`http://${one}/302?again`)).rejects.toThrow("more than 20 times");
});

test("a proxy gets the whole URL of an http request, unless the host is exempt", async () => {
  const [one, options] = [await plain(), await proxyOptions("http", http.createServer(answer))];
  expect(await ask("http://idp.invalid/x?y", { options })).toBe("GET idp.invalid http://idp.invalid/x?y -");
  expect(await ask(`http://${one}/x`, { options })).toBe(`GET ${one} /x -`);
});

test("a proxy tunnels https, and the server's certificate is still checked", async () => {
  const port = Number((await secure()).split(":")[1]);
  const seen = [];
  const proxy = http.createServer().on("connect", (request, client) => {
    seen.push([request.url, request.headers.authorization]);
    client.write("HTTP/1.1 200 OK\r\n\r\n");
    const server = connect(port, "127.0.0.1").on("error", () => client.destroy());
    client.on("error", () => server.destroy());
    client.pipe(server).pipe(client);
  });
  const options = await proxyOptions("https", proxy);
  expect(await ask("https://idp.invalid/x", { options, post })).toBe("POST idp.invalid /x secret a=b");
  expect(seen).toEqual([["idp.invalid:443", undefined]]);
  await expect(ask("https://other.invalid/x", { options })).rejects.toThrow("ERR_TLS_CERT_ALTNAME_INVALID");
});

test.each([201, 302, 407])("a proxy's own response %i is not taken for the server's", async (status) => {
  const proxy = http.createServer().on("connect", (_request, client) => {
    client.end(`HTTP/1.1 ${status} No\r\nLocation: /x\r\nContent-Length: 2\r\n\r\n{}`);
  });
  await expect(ask("https://idp.invalid/x", { options: await proxyOptions("https", proxy) })).rejects.toThrow(
    new RegExp(`refused with HTTP status ${status}, through the proxy 127.* \\(-Dhttps.proxyHost in KAFKA_OPTS\\)`),
  );
});

test("a silent proxy is given up", async () => {
  const proxy = http.createServer().on("connect", (_request, client) => client.resume().on("end", () => client.end()));
  const options = await proxyOptions("https", proxy);
  await expect(ask("https://idp.invalid/x", { options, timeoutMs: 300 })).rejects.toThrow("no response within 300 ms");
});
