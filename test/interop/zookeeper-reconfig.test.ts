import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { digestOf } from "../../src/zookeeper/tree/acl.ts";
import { CONFIG_PATH } from "../../src/zookeeper/tree/paths.ts";
import { fourLetterWord } from "../support/apache/apache-zookeeper.ts";
import { hasKazoo, kazooReconfig, type KazooReconfig } from "../support/zookeeper/kazoo.ts";
import { freePort, run } from "../support/harness/processes.ts";
import { connectClient, Load, valueOf, withClient } from "../support/zookeeper/zookeeper-clients.ts";
import { classPathOf, ZooKeeperEnsemble, type MemberKind } from "../support/zookeeper/zookeeper-ensemble.ts";

/** kazoo reconfigures ensembles of our members and Apache's, while clients write. */

const APACHE = "apache-3.5.9";
const OURS = "odradek";
const SUPER = "super:secret";
const SHELL = join(import.meta.dirname, "../../bin/zookeeper-shell.sh");
const hasApache = (await classPathOf(APACHE)) !== undefined;

/** Members 1 to 3 vote at first, and member 4 observes. */
const COMPOSITIONS: readonly (readonly [name: string, kinds: readonly MemberKind[]])[] = [
  ["ours", [OURS, OURS, OURS, OURS]],
  ["ours and Apache's", [OURS, APACHE, OURS, APACHE]],
];

describe.skipIf(!hasKazoo).each(COMPOSITIONS)("an ensemble of %s", (_name, kinds) => {
  const isMixed = kinds.includes(APACHE);

  test.skipIf(isMixed && !hasApache)(
    "is reconfigured under load, and restarts from its files",
    { timeout: 180_000 },
    async () => {
      const ensemble = await ZooKeeperEnsemble.plan(kinds, {
        reconfigEnabled: "true",
        "DigestAuthenticationProvider.superDigest": digestOf(SUPER),
      });
      onTestFinished(() => ensemble.close());
      const configFile = (id: number): string =>
        readFileSync(join(dirname(ensemble.member(id).dataDir), "zoo.cfg"), "latin1");
      const planned = configFile(1);
      const line = (
        id: number,
        role = "participant",
        ports = new RegExp(`^server.${id}=[^:]*:(\\d+:\\d+)`, "m").exec(planned)?.[1],
      ) => `server.${id}=127.0.0.1:${ports}:${role};0.0.0.0:${ensemble.member(id).port}`;
      await ensemble.start();
      const clients = await Promise.all([1, 2].map(() => connectClient(ensemble.connect())));
      onTestFinished(async () => void (await Promise.all(clients.map((client) => client.abandon()))));
      await withClient(ensemble.connect(), (client) => valueOf(client.create("/load", null)));
      const load = new Load(clients, "/load");
      load.start(2);

      const everyoneHas = async (config: string): Promise<void> => {
        for (const { name, port } of ensemble.members)
          await ensemble.eventually(`${name} has ${config}`, async () =>
            (await fourLetterWord(port, "conf")).includes(config),
          );
        await ensemble.serving();
      };
      let config = "";
      const change = async (request: KazooReconfig, expected: readonly string[]): Promise<void> => {
        const response = await kazooReconfig(ensemble.connect(), { login: SUPER, ...request });
        // An Apache member whose role or leader changes may close its connections before it responds.
        config = await ensemble.eventually(`the config after ${response}`, async () => {
          const text = (await fourLetterWord(ensemble.member(1).port, "conf")).split("membership: \n")[1] ?? "";
          return text.startsWith(`${expected.join("\n")}\nversion=`) && text;
        });
        expect(isMixed ? [config, "ConnectionLoss"] : [config]).toContain(response);
        await everyoneHas(config);
        await load.waitForMore(20);
      };
      const version = (): number => Number.parseInt(config.split("version=")[1] ?? "", 16);

      expect(await kazooReconfig(ensemble.connect(1), { leaving: "4" })).toBe("NoAuthError");
      const all = [1, 2, 3, 4].map((id) => line(id));
      await change({ members: all.join() }, all);
      expect(await ensemble.member(4).mode()).not.toBe("observer");

      // Each kind of leader removes itself, and hands over to the other kind, which alone is left to vote.
      const { id: first } = await ensemble.leader();
      const sameKind = first % 2 === 1 ? [1, 3] : [2, 4];
      const otherKind = first % 2 === 1 ? [2, 4] : [1, 3];
      await change(
        { leaving: sameKind.join(), fromVersion: version() },
        otherKind.map((id) => line(id)),
      );
      const refused = (request: KazooReconfig) => kazooReconfig(ensemble.connect(), { login: SUPER, ...request });
      expect(await refused({ leaving: "1", fromVersion: version() - 1 })).toBe("BadVersionError");
      const demoted = [1, 2, 3, 4].map((id) => line(id, sameKind.includes(id) ? "participant" : "observer"));
      await change({ joining: demoted.join() }, demoted);
      expect(sameKind).toContain((await ensemble.leader()).id);
      expect(await refused({ members: all.join() })).toBe("NewConfigNoQuorumError");

      // One observer votes again, and all members move to new quorum and election ports.
      const moved: string[] = [];
      for (const id of [1, 2, 3, 4])
        moved.push(
          line(id, id === otherKind[0] ? "observer" : "participant", `${await freePort()}:${await freePort()}`),
        );
      await change({ joining: moved.join() }, moved);
      const shell = await run(SHELL, [ensemble.connect(2), "config"]);
      expect(shell.stdout).toContain(config);

      // In the mixed ensemble, each kind starts from the files that the other has written.
      await Promise.all(ensemble.members.map((member) => member.kill()));
      for (const member of ensemble.members) {
        expect(configFile(member.id)).toMatch(
          new RegExp(`^dynamicConfigFile=.*zoo.cfg.dynamic.${version().toString(16)}$`, "m"),
        );
        if (isMixed) member.switchTo(member.kind === OURS ? APACHE : OURS);
      }
      await ensemble.start();
      await everyoneHas(config);
      await change(
        { leaving: String(otherKind[0]) },
        moved.filter((text) => !text.includes("observer")),
      );

      const input = `addauth digest ${SUPER}\nreconfig -add ${moved.join()}\n`;
      const added = await run(SHELL, [ensemble.connect(...sameKind)], { input });
      config = /^Committed new configuration:\n(.*^version=\w+)/ms.exec(added.stdout)?.[1] ?? added.stderr;
      expect(config).toContain(moved.join("\n"));
      await everyoneHas(config);

      await load.stop();
      for (const { id } of ensemble.members) {
        await withClient(ensemble.connect(id), async (client) => {
          await valueOf(client.sync("/"));
          const { children } = await valueOf(client.getChildren("/load"));
          expect(children.map((name) => `/load/${name}`).toSorted()).toEqual(load.acknowledged.toSorted());
          expect(String((await valueOf(client.getData(CONFIG_PATH))).data)).toBe(config);
        });
      }
    },
  );
});
