import { writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { describe, expect, onTestFinished, test } from "vitest";
import { secureBrokerSettings, securityIn } from "../../src/run/node/security/settings.ts";
import { containerFiles } from "../support/harness/container-files.ts";
import { fileListing } from "../support/harness/file-listing.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";
import { hasTools, preparePod, render, SECURE } from "./kubernetes.ts";

const secrets = {
  tls: { "tls.key": "KEY\n", "tls.crt": "CERTIFICATE", "ca.crt": "CA\n" },
  passwords: { admin: "admin+password/0=", broker: "broker_password.1", encoder: "encoder $ecret\n" },
};

/** Runs a pod's command up to the image's entry point, and gives what that generates. */
async function podFiles(values: object, ordinal = 0) {
  const temporary = temporaryDirectory();
  onTestFinished(() => temporary.remove());
  const directory = temporary.path;
  const statefulSet = (await render(values)).find(({ kind }) => kind === "StatefulSet");
  const name = `kafka-${ordinal}`;
  const { env, command } = preparePod({ directory, secrets }, name, statefulSet.spec.template.spec, "10.0.0.9");
  writeFileSync(join(directory, "odradek-container"), "#!/bin/sh\nexec env -0\n", { mode: 0o755 });
  const { stdout } = await run(command[0], command.slice(1), {
    env: { ...env, PATH: `${directory}:${process.env["PATH"]}` },
  });
  const pairs = stdout.split("\0").map((each) => each.split(/=(.*)/s));
  const environment = Object.fromEntries(pairs.filter(([key]) => key in env));
  const files = containerFiles(join(directory, name, "run"), { environment, hostName: name });
  return Object.fromEntries(
    Object.entries(files).map(([file, text]) => [file, text.replaceAll(join(directory, name), "")]),
  );
}

describe.runIf(hasTools())("the chart's pods", () => {
  test("get the same settings", async () => {
    const env = Object.entries({
      KAFKA_SUPER_USERS: "User:broker;User:x",
      KAFKA_CLIENT_USERS: "alice",
      KAFKA_CLIENT_PASSWORDS: "$(ADMIN_PASSWORD)",
      ZOO_SYNC_LIMIT: "5",
    }).map(([name, value]) => ({ name, value }));
    const cases = [];
    for (const [values, ordinal] of [
      [{}, 0],
      [{ replicas: 1, members: 1, monitoring: { enabled: true }, config: { "log.retention.hours": 72 } }, 0],
      [SECURE, 1],
      [{ ...SECURE, replicas: 4, external: { type: "NodePort" } }, 3],
      [{ ...SECURE, replicas: 1, members: 1, env }, 0],
    ] as const)
      cases.push([`pod ${ordinal} of ${JSON.stringify(values)}`, await podFiles(values, ordinal)]);
    await expect(fileListing(cases)).toMatchFileSnapshot("../golden/node-files/chart.txt");
  });

  test("cannot lose a security setting to the value config", async () => {
    const security = { ...securityIn(""), secrets: { brokerPassword: "", adminPassword: "", encoderSecret: "" } };
    const settings = secureBrokerSettings({ ...security, listeners: ["INTERNAL", "EXTERNAL"] });
    for (const key of settings.map(([each]) => each.toLowerCase()))
      await expect(render({ ...SECURE, external: { type: "NodePort" }, config: { [key]: "x" } })).rejects.toThrow(
        `the chart sets ${key} itself`,
      );
    await render({ ...SECURE, config: { "ssl.enabled.protocols": "TLSv1.3" } });
    await render({ ...SECURE, config: { "listener.name.external.plain.sasl.jaas.config": "x" } });
    await render({ config: { "super.users": "User:x" } });
  });
});
