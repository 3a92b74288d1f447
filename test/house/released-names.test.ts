import { describe, expect, test } from "vitest";
import { readPage } from "../support/harness/docs-blocks.ts";
import { KINDS, removedNames, type ReadFile } from "../support/harness/documented-names.ts";
import { isInHistory } from "../support/harness/history.ts";
import { announcedNames, LAST_RELEASE, readReleasedFile } from "../support/harness/last-release.ts";
import { namesInUpgradeSteps } from "../support/harness/upgrade-steps.ts";

// The gate must also pass in a shallow clone. The release check cannot, since released-manual.test.ts fails there.
const hasRelease = await isInHistory(LAST_RELEASE.commit);
if (!hasRelease) console.warn("SKIPPED the comparison with the last release's manual, which needs the git history");

test.runIf(hasRelease)("each name in the last release's reference is still there, or has an upgrade step", () => {
  const announced = announcedNames();
  expect(
    removedNames(readReleasedFile, readPage).filter(({ name }) => !announced.has(name)),
    'Bring it back, or put its name in backticks in CHANGELOG.md, under "## Unreleased" and "### Upgrade steps"',
  ).toEqual([]);
});

describe("the comparison", () => {
  const edited =
    (old: string | RegExp, replacement = ""): ReadFile =>
    (path) =>
      readPage(path).replace(old, replacement);
  const withoutRow = (start: string): ReadFile => edited(new RegExp(`^\\| \`${start}.*\\n`, "m"));

  const REMOVALS = [
    { kind: "command", name: "odradek down", later: edited(/^## odradek down\n[^]*?(?=^## )/m) },
    {
      kind: "command",
      name: "odradek topics trim",
      later: edited("### odradek topics trim", "### odradek topics cut"),
    },
    { kind: "command", name: "--nodes", from: "odradek up", later: withoutRow("--nodes ") },
    { kind: "command", name: "-d", from: "odradek up", later: edited("`-d, --detach`", "`--detach`") },
    { kind: "command", name: "-V", from: "odradek", later: edited("`-V, --version`", "`--version`") },
    { kind: "command", name: "--ssh-option", from: "odradek logs", later: edited(/(?<=^\[Shared.*), `--ssh-option`/m) },
    { kind: "script", name: "kafka-acls.sh", later: edited("`kafka-acls.sh` | present", "`kafka-acls.sh` | absent") },
    { kind: "broker key", name: "super.users", later: withoutRow("super.users`") },
    { kind: "broker key", name: "num.io.threads", later: edited("`num.io.threads`, ") },
    { kind: "topic key", name: "segment.ms", later: withoutRow("segment.ms`") },
    {
      kind: "topic key",
      name: "segment.ms",
      from: "segment.ms",
      later: edited(/^\| `segment.ms` .*\n([^]*?^\| )(?=`compression.lz4.level`)/m, "$1`segment.ms`, "),
    },
    { kind: "member key", name: "dataLogDir", later: withoutRow("dataLogDir` \\| string") },
    { kind: "key of cluster.yaml", name: "ssh.port", later: edited("`.key`, `.port`", "`.key`") },
    { kind: "key of cluster.yaml", name: "backup.keep", later: withoutRow("keep` \\| For ever") },
    { kind: "key of cluster.yaml", name: "standby.maxLag", later: edited("`interval`, `maxLag`", "`interval`") },
    { kind: "chart value", name: "image.pullPolicy", later: edited('"pullPolicy":', '"policy":') },
    { kind: "image variable", name: "ODRADEK_ROLES", later: withoutRow("ODRADEK_ROLES`") },
    { kind: "image variable", name: "KAFKA_EXTRA_FLAGS", later: withoutRow("KAFKA_EXTRA_FLAGS`") },
    { kind: "option of startCluster()", name: "inProcess", later: withoutRow("inProcess`") },
    { kind: "console route", name: "GET /api/topics", later: withoutRow("GET /api/topics`") },
    { kind: "console route", name: "ignoreRacks", from: "GET /api/rebalance/plan", later: edited(", `ignoreRacks?`") },
    { kind: "registry route", name: "/subjects", later: withoutRow("/subjects`") },
    { kind: "registry route", name: "latestOnly", from: "/schemas", later: edited("`latestOnly`, ") },
    {
      kind: "registry route",
      name: "PUT",
      from: "/config[/SUBJECT]",
      later: edited("GET, PUT, DELETE", "GET, DELETE"),
    },
    { kind: "metric", name: "avg_latency", later: withoutRow("avg_latency`") },
    {
      kind: "metric",
      name: "partition",
      from: "kafka_log_log_size",
      later: edited("`kafka_log_log_size` | gauge | `partition`,", "`kafka_log_log_size` | gauge |"),
    },
    { kind: "error code", name: "ERR_BROKER_ID", later: withoutRow("ERR_BROKER_ID`") },
  ];

  test.each(REMOVALS)("notices that $name is gone ($kind)", ({ later, ...removal }) => {
    expect(removedNames(readPage, later)).toEqual([removal]);
  });

  test("notices that an option is gone from a set, or from all subcommands", () => {
    const losers = (later: ReadFile): string[] => removedNames(readPage, later).map(({ from }) => from);
    expect(losers(withoutRow("--bootstrap-server "))).toContain("odradek topics list");
    expect(losers(withoutRow("--token-file "))).toContain("odradek fault kill");
  });

  test("is tried on each kind of name", () => {
    expect(new Set(REMOVALS.map(({ kind }) => kind))).toEqual(new Set(KINDS));
  });

  test("accepts a new name, and a new option", () => {
    expect(removedNames(withoutRow("ERR_BROKER_ID`"), readPage)).toEqual([]);
    expect(removedNames(withoutRow("--nodes "), readPage)).toEqual([]);
  });

  test("fails if it finds no name of a kind", () => {
    const unreadable = edited(/^\| Metric \|/gm, "| Name |");
    expect(() => removedNames(unreadable, readPage)).toThrow("Found no metric in docs/reference/metrics.md");
    expect(() => removedNames(unreadable, unreadable)).toThrow("Found no metric in docs/reference/metrics.md");
  });
});

describe("a changelog", () => {
  const changelog = [
    ["## Unreleased", "### Upgrade steps", "Not in a step: `prose`.", "- Use `new`\n  in place of `odradek\n  old`."],
    ["### Fixes", "- `fixed` works."],
    ["## 1.1.0", "### Upgrade steps", "1. Drop `--flag`. <!-- `README.md:7` -->"],
    ["## 1.0.0", "### Upgrade steps", "- Drop `ancient`."],
  ]
    .flat()
    .join("\n\n");

  test("announces only the names in the upgrade steps of later releases", () => {
    expect([...namesInUpgradeSteps(changelog, "1.0.0")]).toEqual(["new", "odradek old", "--flag", "README.md:7"]);
    expect([...namesInUpgradeSteps(changelog, "1.1.0")]).toEqual(["new", "odradek old"]);
  });

  test("must have a section for the release", () => {
    expect(() => namesInUpgradeSteps(changelog, "0.9.0")).toThrow('no section "## 0.9.0"');
  });
});
