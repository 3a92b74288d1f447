/**
 * The releases whose data every later one must open. Each has fixtures that it wrote, with the test that opens each.
 * From the floor on, each also has tests that upgrade it while it runs. test/house/releases.test.ts checks that.
 */
export const RELEASES = [
  {
    commit: "5b67834",
    version: "0.1.0",
    format: 1,
    fixtures: { "format-1.tgz": "system/released-format.test.ts" },
    upgrades: [],
  },
  {
    commit: "75a75f0",
    version: "0.1.0",
    format: 2,
    fixtures: { "secure-75a75f0.tgz": "system/released-secure.test.ts" },
    upgrades: [],
  },
  {
    commit: "bc76ada",
    version: "0.5.0",
    format: 3,
    fixtures: {
      "format-3.tgz": "system/released-repairs.test.ts",
      "volumes-bc76ada.tgz": "system/released-volumes.test.ts",
    },
    upgrades: [],
  },
  {
    commit: "0613c27",
    version: "0.6.0",
    format: 4,
    fixtures: {
      "volumes-0613c27.tgz": "system/released-volumes.test.ts",
      "shared-host-0613c27.json": "../src/run/deploy/node-files/further-brokers.test.ts",
    },
    upgrades: [],
  },
  {
    commit: "3b4b217",
    version: "0.7.0",
    format: 5,
    fixtures: {
      "volumes-3b4b217.tgz": "system/released-volumes.test.ts",
      "format-5.tgz": "system/released-site.test.ts",
      "adopted-3b4b217.json": "../src/run/deploy/adopt/keep.test.ts",
    },
    upgrades: [],
  },
  {
    commit: "4f1596c",
    version: "0.8.0",
    format: 6,
    fixtures: {
      "volumes-4f1596c.tgz": "system/released-volumes.test.ts",
      "format-6.tgz": "system/released-site.test.ts",
      "servers-4f1596c.json": "../src/run/deploy/saved-state/saved-state.test.ts",
    },
    upgrades: [],
  },
  {
    commit: "c327932",
    version: "0.9.0",
    format: 7,
    fixtures: {
      "volumes-c327932.tgz": "system/released-volumes.test.ts",
      "format-7.tgz": "system/released-site.test.ts",
    },
    upgrades: [],
  },
  {
    commit: "fa2ccbb",
    version: "0.10.0",
    format: 8,
    fixtures: {
      "volumes-fa2ccbb.tgz": "system/released-volumes.test.ts",
      "format-8.tgz": "system/released-site.test.ts",
      "format-8-source.tgz": "system/released-standby.test.ts",
      "format-8-standby.tgz": "system/released-standby.test.ts",
    },
    upgrades: [],
  },
  {
    commit: "d99c78b",
    version: "0.11.0",
    format: 9,
    fixtures: {
      "volumes-d99c78b.tgz": "system/released-volumes.test.ts",
      "format-9.tgz": "system/released-site.test.ts",
      "format-9-source.tgz": "system/released-standby.test.ts",
      "format-9-standby.tgz": "system/released-standby.test.ts",
      "format-9-taken-over.tgz": "system/released-standby.test.ts",
      "format-9-replaced.tgz": "system/released-replacement.test.ts",
    },
    upgrades: [],
  },
  {
    commit: "8aa2d2d",
    version: "0.12.0",
    format: 10,
    fixtures: {
      "volumes-8aa2d2d.tgz": "system/released-volumes.test.ts",
      "format-10.tgz": "system/released-undo.test.ts",
      "format-10-source.tgz": "system/released-moves.test.ts",
      "format-10-standby.tgz": "system/released-moves.test.ts",
      "format-10-replaced.tgz": "system/released-replacement.test.ts",
    },
    upgrades: ["servers/deploy-upgrade.test.ts", "system/released-volumes.test.ts"],
  },
];
