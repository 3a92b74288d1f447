import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { MARGIN_STEP } from "../../src/kafka/loss/resume-offset.ts";
import { freePlace, odradek, up } from "../support/clusters/local-cluster.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";

async function secureCluster(nodes: number) {
  const place = await freePlace();
  onTestFinished(() => place.remove());
  const { directory } = place;
  const command = (line: string) => odradek([...line.split(" "), "--dir", directory]);
  const succeed = async (line: string): Promise<string> => {
    const result = await command(line);
    expect(result.code, `${line}\n${result.stdout}${result.stderr}`).toBe(0);
    return result.stdout;
  };
  const kcat = async (line: string, input = ""): Promise<string> => {
    const login = ["-F", join(directory, "clients/admin.librdkafka.properties")];
    const result = await run("kcat", ["-q", ...login, ...line.split(" ")], { input, timeoutMs: 60_000 });
    expect(result.code, `kcat ${line}\n${result.stderr}`).toBe(0);
    return result.stdout;
  };
  const whileUp = async <T>(work: () => Promise<T>): Promise<T> => {
    const { process: cluster } = await up({ ...place, flags: [...place.flags, "--secure", "--nodes", String(nodes)] });
    try {
      return await work();
    } finally {
      await cluster.stop();
    }
  };
  const settings = async () => [await succeed("acls list --json"), await succeed("quotas list --json")];
  return { succeed, kcat, whileUp, settings };
}

test(
  "a secured cluster comes back in another, with its offsets, users, ACLs and quotas",
  { timeout: 240_000 },
  async () => {
    const scratch = temporaryDirectory();
    onTestFinished(() => scratch.remove());
    const [backup, password] = [join(scratch.path, "backup"), join(scratch.path, "password")];
    const restore = `restore ${backup} --keep-offsets`;
    const [source, target] = [await secureCluster(1), await secureCluster(3)];
    writeFileSync(password, "wonderland\n");
    const settings = await source.whileUp(async () => {
      await source.succeed("topics create orders --partitions 1 --config retention.ms=7654321");
      for (const values of ["a\nb\n", "c\n"]) await source.kcat("-P -t orders -X transactional.id=shop", values);
      await source.succeed("groups reset readers --topic orders --to-offset 1 --execute");
      await source.succeed("groups reset packers --share --topic orders --to-offset 1 --execute");
      await source.succeed(`users create alice --password-file ${password}`);
      await source.succeed("acls add --principal alice --consumer --topic orders --group readers");
      for (const user of ["alice", "admin"])
        await source.succeed(`quotas set --user ${user} producer_byte_rate=1000000`);
      await source.succeed(`backup ${backup}`);
      return source.settings();
    });

    await target.whileUp(async () => {
      expect(await target.succeed(`${restore} --dry-run`)).toContain("Would restore 1 topic, 3 records");
      expect(JSON.parse(await target.succeed(`${restore} --json`))).toMatchObject({
        ok: true,
        restored: { topics: 1, records: 3, groups: 2, users: 1, quotas: 2 },
        notices: expect.not.arrayContaining([expect.stringContaining("min.insync.replicas")]),
      });
      expect(await target.settings()).toEqual(settings);
      expect(await target.succeed("topics describe orders")).toContain("7654321");
      const asAlice = "-X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=alice -X sasl.password=wonderland";
      expect(await target.kcat(`${asAlice} -e -f %o=%s, -G readers orders`)).toBe("1=b,3=c,");
      expect(await target.succeed("consume orders --share-group packers --max 2 --print value")).toBe("b\nc\n");
      await target.kcat("-P -t orders -X transactional.id=shop", "d\n");
      expect(await target.kcat("-C -t orders -c 4 -f %o=%s,")).toBe(`0=a,1=b,3=c,${5 + MARGIN_STEP}=d,`);
      expect(await target.succeed(restore)).toContain("0 records");
    });
  },
);
