import { existsSync, readdirSync, readFileSync } from "node:fs";
import { describe, expect, onTestFinished, test } from "vitest";
import { clientOfService, targetOfService } from "../../src/host/kerberos/login-module.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { DEBIAN, libraryBuilds } from "../support/kerberos/builds.ts";
import { hasKdc, Kdc, REALM } from "../support/kerberos/kdc.ts";
import { probe } from "../support/kerberos/site.ts";

const JEMALLOC = `/usr/lib/${process.arch === "arm64" ? "aarch64" : "x86_64"}-linux-gnu/libjemalloc.so.2`;
if (!existsSync(JEMALLOC)) reportSkipped("Kerberos with another allocator (apt-get install libjemalloc2)");
const SERVER = "kafka/localhost";

async function createKdc() {
  const kdc = await Kdc.create();
  onTestFinished(() => kdc.remove());
  await kdc.add([SERVER]);
  return kdc;
}

function logIn(kdc, options) {
  const service = kdc.service(SERVER);
  return probe(
    [{ kind: "logIn", client: clientOfService(service), target: targetOfService(service), service }],
    options,
  );
}

describe.runIf(hasKdc).each(await libraryBuilds())("the Kerberos library of %s", (name, LD_LIBRARY_PATH) => {
  const loggedIn = [`${SERVER}@${REALM}`];

  // The files' own runs use Debian's.
  test.runIf(LD_LIBRARY_PATH !== DEBIAN).each(["kerberos-library", "kerberos-files", "kerberos-kdcs", "kerberos"])(
    "passes %s.test.ts",
    async (file) => {
      const args = ["node_modules/vitest/vitest.mjs", "run", `test/interop/${file}.test.ts`];
      const env = { LD_LIBRARY_PATH, NO_COLOR: "1", ODRADEK_TEST_FULL: undefined };
      const { code, stdout, stderr } = await run(process.execPath, args, { cwd: packageRoot, env, timeoutMs: 600_000 });
      if (code !== 0) throw new Error(stdout + stderr);
      expect(stdout).toMatch(/Tests +\d+ passed/);
    },
    600_000,
  );

  test("and its plug-ins do not bind to Node's OpenSSL", async () => {
    const kdc = await createKdc();
    await kdc.start();
    const env = { LD_LIBRARY_PATH, LD_DEBUG: "bindings", LD_DEBUG_OUTPUT: kdc.path("bindings") };
    expect(await logIn(kdc, { env })).toEqual(loggedIn);
    const text = readdirSync(kdc.path("."))
      .filter((file) => file.startsWith("bindings"))
      .map((file) => readFileSync(kdc.path(file), "utf8"))
      .join("");
    const bindings = [
      ...text.matchAll(/binding file (\S+) \[0\] to (\S+) \[0\]: normal symbol `((?:EVP|SSL|BN|EC)_\w+)/g),
    ];
    expect(text).toContain(`binding file ${LD_LIBRARY_PATH || "/lib"}/`);
    expect(bindings.length).toBeGreaterThan(0);
    expect(
      bindings.filter(([, from, to]) => from.includes(".so") && !to.includes(".so")).map(([line]) => line),
    ).toEqual([]);
  });

  test.runIf(existsSync(JEMALLOC))("does not crash beside another allocator", async () => {
    const kdc = await createKdc();
    await kdc.start();
    expect(await logIn(kdc, { env: { LD_LIBRARY_PATH, LD_PRELOAD: JEMALLOC } })).toEqual(
      name === "RHEL 8" ? [expect.stringContaining("remove that from LD_PRELOAD")] : loggedIn,
    );
  });
});
