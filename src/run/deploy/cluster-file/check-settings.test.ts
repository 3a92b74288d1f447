import { expect, test } from "vitest";
import { parseClusterFile } from "./load.ts";

const warningsOf = (text: string) => parseClusterFile(`hosts: [a, b, c]\n${text}`, "c.yaml").warnings;
const APACHE = "engine: apache\ntarball: k.tgz\n";

test.each([
  "settings: { replica.selector.class: com.example.Selector }",
  "settings: { principal.builder.class: com.example.Builder }",
  "settings: { listener.name.plaintext.metric.reporters: com.example.Reporter }",
  "settings: { config.providers: vault, config.providers.vault.class: com.example.Vault }",
  "zookeeperSettings: { authProvider.1: com.example.Provider }",
])("only Odradek's engine warns of the Java class in %s", (settings) => {
  expect(warningsOf(settings)).toEqual([expect.stringContaining("Java classes")]);
  expect(warningsOf(APACHE + settings)).toEqual([]);
});

test("a variable gets no warning, because a provider on the server may have its value", () => {
  expect(warningsOf('settings: { odradek.metrics.host: "${file:/etc/host:name}" }')).toEqual([]);
});
