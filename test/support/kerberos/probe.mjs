// Uses the built host in a process of its own, which may have another library or resolver. It reads a list of requests as JSON.
import { json } from "node:stream/consumers";

const built = (path) => import(new URL(`../../../dist/src/host/${path}.js`, import.meta.url).href);
const { kerberos } = (await built("real/host")).realHost({ logLevel: "silent" });
const { SystemNames } = await built("real/kerberos/name-service");
const { javaChoice } = await built("kerberos/principal-host");

const operations = {
  host: ({ target, completes }) => javaChoice(target, new SystemNames(), completes),
  bootstrap: ({ host }) => kerberos.canonicalNames(host),
  logIn: async ({ client, target, service }) =>
    (await kerberos.accept(service, (await kerberos.initiate(client, target)).token)).principal,
};

const results = [];
for (const request of await json(process.stdin))
  results.push(await Promise.resolve(operations[request.kind](request)).catch(String));
console.log(JSON.stringify(results));
