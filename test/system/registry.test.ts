import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePlace, ODRADEK, odradek, up } from "../support/clusters/local-cluster.ts";
import { childrenOf } from "../support/harness/process-table.ts";
import { eventually, freePort, ServerProcess } from "../support/harness/processes.ts";
import { startWithRegistry } from "../support/registry/cluster.ts";
import { registryApi } from "../support/registry/http.ts";
import { avroRecord } from "../support/registry/schemas.ts";

test("two instances register concurrently while a broker and an instance are killed", async () => {
  const cluster = await startWithRegistry();
  const port = String(await freePort());
  const launch = async (): Promise<ServerProcess> => {
    const server = new ServerProcess(ODRADEK, ["registry", "--bootstrap", cluster.bootstrapServers, "--port", port]);
    onTestFinished(async () => void (await server.stop()));
    await eventually("the registry's URL", () => server.output.includes("registry http"));
    return server;
  };
  const second = await launch();
  const apis = [cluster.registryUrl ?? "", `http://127.0.0.1:${port}`].map((url) => registryApi(url));
  const given: { id: number; schema: string; by: number }[] = [];
  const stopping = new AbortController();
  let count = 0;
  const writers = [...apis, ...apis].map(async (api, at) => {
    while (!stopping.signal.aborted) {
      const schema = avroRecord("R", [`f${++count}`]);
      const reply = await api(`POST /subjects/s${count % 5}/versions`, { schema }).catch(() => undefined);
      if (reply?.status === 200) given.push({ id: reply.body.id, schema, by: at % 2 });
      else await new Promise((done) => setTimeout(done, 50));
    }
  });
  const progress = (from = given.length) =>
    eventually("both to register", () =>
      [0, 1].every((by) => given.slice(from).filter((one) => one.by === by).length > 9),
    );
  await progress();
  const [child] = childrenOf(second.child.pid);
  process.kill(Number(child), "SIGKILL");
  await cluster.kill(await cluster.leaderOf("_schemas"));
  await progress();
  await second.stop("SIGKILL");
  await launch();
  await progress();
  stopping.abort();
  await Promise.all(writers);
  expect(new Set(given.map(({ id }) => id)).size).toBe(given.length);
  for (const api of apis)
    for (const { id, schema } of given) expect((await api(`GET /schemas/ids/${id}`)).body).toMatchObject({ schema });
});

test("reset() empties the kit's registry", async () => {
  const cluster = await startWithRegistry({ nodes: 1, inProcess: true });
  const api = registryApi(cluster.registryUrl ?? "");
  expect((await api("POST /subjects/a/versions", { schema: '"int"' })).body).toMatchObject({ id: 1, version: 1 });
  await cluster.reset();
  expect((await api("POST /subjects/a/versions", { schema: '"string"' })).body).toMatchObject({ id: 1, version: 1 });
});

test("the commands do not take the URL that a killed up has left for a registry", async () => {
  const place = await freePlace();
  const flags = [...place.flags, "--nodes", "1", "--no-console"];
  const list = () => odradek(["schemas", "list", "--dir", place.directory]);
  const first = await up({ ...place, flags: [...flags, "--registry-port", "0"] });
  onTestFinished(() => first.process.stop().then(() => place.remove()));
  expect(await list()).toMatchObject({ code: 0 });
  await first.process.stop("SIGKILL");
  expect(existsSync(join(place.directory, "registry.url"))).toBe(true);
  expect((await list()).stderr).toContain("no schema registry is known");
  const second = await up({ ...place, flags });
  onTestFinished(async () => void (await second.process.stop()));
  expect((await list()).stderr).toContain("no schema registry is known");
});

test("under up --secure it has TLS and logins, and writing needs Write on its topic", async () => {
  const place = await freePlace();
  const more = ["--nodes", "1", "--secure", "--registry-port", "0", "--console-port", "0"];
  const { process: server, ready } = await up({ ...place, flags: [...place.flags, ...more] });
  onTestFinished(() => server.stop().then(() => place.remove()));
  expect((await fetch(ready.console ?? "")).status).toBe(200);
  const file = join(place.directory, "registry.url");
  const url = readFileSync(file, "utf8").trim();
  expect(ready).toMatchObject({ registry: url });
  const { ssl, sasl } = JSON.parse(readFileSync(ready.clientFiles?.kafkajs ?? "", "utf8"));
  const api = registryApi(url, { ca: ssl.ca[0] });
  const register = async (auth: string) =>
    (await api("POST /subjects/a/versions", { schema: '"int"' }, { auth })).status;
  const succeed = async (line: string): Promise<void> =>
    expect(await odradek([...line.split(" "), "--dir", place.directory])).toMatchObject({ code: 0 });
  for (const user of ["reader", "writer"]) {
    writeFileSync(join(place.directory, user), `secret-of-${user}\n`);
    await succeed(`users create ${user} --password-file ${join(place.directory, user)}`);
  }
  await succeed("acls add --principal writer --operation Write --topic _schemas");
  await expect(registryApi(url)("GET /subjects")).rejects.toThrow("certificate");
  expect((await api("GET /subjects")).status).toBe(401);
  expect(await register("writer:wrong")).toBe(401);
  expect(await register("reader:secret-of-reader")).toBe(403);
  expect(await register("writer:secret-of-writer")).toBe(200);
  expect(await register(`${sasl.username}:${sasl.password}`)).toBe(200);
  expect((await api("GET /subjects", undefined, { auth: "reader:secret-of-reader" })).body).toEqual(["a"]);

  // As on a deployed server, with a node's own credentials and certificate.
  const config = join(place.directory, "node-1/config/server.properties");
  const own = new ServerProcess(ODRADEK, ["registry", "--server-config", config, "--port", "0"]);
  onTestFinished(async () => void (await own.stop()));
  const other = registryApi(await eventually("its URL", () => /https:\S+/.exec(own.output)?.[0]), { ca: ssl.ca[0] });
  expect((await other("GET /subjects")).status).toBe(401);
  expect((await other("GET /subjects", undefined, { auth: "reader:secret-of-reader" })).body).toEqual(["a"]);
  expect([await own.stop(), await server.stop(), existsSync(file)]).toEqual([0, 0, false]);
});
