// Uses the built host in a process of its own, which may have another library or resolver. It reads a list of requests as JSON.
import { execFileSync } from "node:child_process";
import { json } from "node:stream/consumers";

const built = (path) => import(new URL(`../../../dist/src/host/${path}.js`, import.meta.url).href);
const { kerberos } = (await built("real/host")).realHost({ logLevel: "silent" });
const { SystemNames } = await built("real/kerberos/name-service");
const { principalHost } = await built("kerberos/principal-host");
const { exitIfLookingUp, skipLookupsAtExit } = await built("real/process/exit");

const operations = {
  host: ({ target, completes }) => principalHost(target, new SystemNames(), completes),
  bootstrap: ({ host }) => kerberos.canonicalNames(host),
  run: ({ command: [program, ...args], env }) =>
    execFileSync(program, args, { env: { ...process.env, ...env }, encoding: "utf8" }),
  logIn: async ({ client, target, service }) =>
    (await kerberos.accept(service, (await kerberos.initiate(client, target)).token)).principal,
};

const results = [];
for (const request of await json(process.stdin))
  results.push(await Promise.resolve(operations[request.kind](request)).catch(String));
console.log(JSON.stringify(results));
// As a command does, since an attempt may still wait for a hung KDC.
skipLookupsAtExit();
exitIfLookingUp();
