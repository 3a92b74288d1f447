import { once } from "node:events";
import { join } from "node:path";
import process from "node:process";
import { createServer } from "node:tls";
import { crc32 } from "node:zlib";
import { describe, expect, onTestFinished, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { run } from "../support/harness/processes.ts";
import { EXPIRED, TestAuthority } from "../support/security/certificates.ts";
import { earlyNodeBinary } from "./systems.ts";

/** What smoke.mjs does not reach on the first and the last version that lack something of Node.js 20.19.4. */

describe.runIf(process.arch === "x64").each(["21.0.0", "22.8.0"])("Node.js %s", (version) => {
  async function evaluate(script: string): Promise<string> {
    const args = ["--input-type=module", "-e", script];
    const { stdout, stderr } = await run(earlyNodeBinary(version), args, { cwd: join(packageRoot, "dist") });
    return (stdout + stderr).trim();
  }

  test("trusts an intermediate authority alone, but not its sibling or an expired certificate", async () => {
    const root = await TestAuthority.create();
    const [middle, sibling] = [await TestAuthority.create("Middle", root), await TestAuthority.create("Sibling", root)];
    const verdict = async (issuer: TestAuthority, dates?: typeof EXPIRED) => {
      const { key, certificate } = await issuer.issue("CN=server", ["127.0.0.1"], dates);
      const cert = [certificate, issuer.root.certificate].join("\n");
      const server = createServer({ key, cert }, (socket) => socket.end()).listen(0, "127.0.0.1");
      onTestFinished(() => void server.close());
      await once(server, "listening");
      return evaluate(`
        import { nodeTls, secureContext } from "./src/host/real/tls/tls-context.js";
        const context = secureContext(${JSON.stringify(middle.credentials())});
        nodeTls()
          .connect(${server.address().port}, "127.0.0.1", { secureContext: context }, () => console.log("trusted"))
          .on("error", ({ code }) => console.log(code))
          .resume();`);
    };
    expect(await verdict(middle)).toBe("trusted");
    expect(await verdict(sibling)).toBe("UNABLE_TO_GET_ISSUER_CERT_LOCALLY");
    expect(await verdict(middle, EXPIRED)).toBe("CERT_HAS_EXPIRED");
  });

  test("computes the same checksums, digests and URLs", async () => {
    const printed = await evaluate(`
      import { crc32OfText, hashOnce, parseUrl } from "./src/lib/node-fallbacks.js";
      const digest = hashOnce("md5", Buffer.from("abc")).toString("hex");
      console.log(JSON.stringify([crc32OfText("grüße"), digest, parseUrl("b", "http://a"), parseUrl("b")]));`);
    expect(JSON.parse(printed)).toEqual([crc32("grüße"), "900150983cd24fb0d6963f7d28e17f72", "http://a/b", null]);
  });

  test("shows a prompt, and its cancellation", async () => {
    const printed = await evaluate(`
      import { PassThrough } from "node:stream";
      import prompts from "./bundle/prompts.js";
      const input = new PassThrough();
      input.write("\\x03");
      if (prompts.isCancel(await prompts.confirm({ message: "Sure?", input }))) console.log("cancelled");`);
    expect(printed).toMatch(/Sure\?.*cancelled$/s);
  });
});
