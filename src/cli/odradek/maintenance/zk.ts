import type { Host } from "../../../host/host.ts";
import { formatAddress } from "../../../lib/network/address.ts";
import { UsageError } from "../../../lib/error.ts";
import type { ZooKeeperSecurity } from "../../../zookeeper/client/security.ts";
import { ensembleSecurityOf } from "../../connection/client-security.ts";
import { nodePropertiesOf, loadNode, localNodeFiles, targetOf } from "../../../run/node/installed/files.ts";
import { requireTarget, subjectOf, type SubjectOptions } from "../subject.ts";
import { currentChoice } from "../../profiles/store.ts";
import { expectedIn } from "../../../run/local-cluster/home.ts";
import { homeOf } from "../../connection/subject-home.ts";

export interface ZkTarget {
  readonly connect: string;
  readonly security: ZooKeeperSecurity;
  readonly words: readonly string[];
  readonly whyAbsent?: () => string | undefined;
}

/** The members that `odradek zk` connects to, and its command. As in zookeeper-shell.sh, an address may come first. */
export async function zkTarget(words: readonly string[], options: SubjectOptions, host: Host): Promise<ZkTarget> {
  const [first = "", ...rest] = words;
  if (options.zookeeper === undefined && /[:.]/.test(first))
    return { connect: first, security: await ensembleSecurityOf(options, host), words: rest };
  const isClusterNamed = options.zookeeper !== undefined || options.installation === undefined;
  const profile = isClusterNamed ? undefined : await currentChoice(host.disk);
  if (profile !== undefined)
    throw new UsageError(
      `profile ${profile.name} is selected, but a profile names no ZooKeeper members: give --zookeeper or --dir`,
    );
  const subject = await subjectOf(options, host);
  const files =
    subject.kind === "local" ? await localNodeFiles(subject.directory) : subject.kind === "node" ? [subject.files] : [];
  const nodes = await Promise.all(files.map((of) => loadNode(host, of)));
  const target = subject.kind === "remote" ? subject.target : (targetOf(nodes) ?? nodes.map(requireTarget)[0]);
  if (target?.zookeeper === undefined) throw new UsageError("name the members with --zookeeper");
  const { servers, chroot } = target.zookeeper;
  const security = await ensembleSecurityOf({ ...options, nodeProperties: nodePropertiesOf(nodes) }, host);
  const connect = servers.map(formatAddress).join(",") + chroot;
  const home = await homeOf(subject, host);
  if (home === undefined) return { connect, security, words };
  const expected = expectedIn(host, home);
  const { zookeeperSecurity } = expected.guard({ zookeeperSecurity: security }, chroot);
  return { connect, security: zookeeperSecurity, words, whyAbsent: () => expected.whyAbsent() };
}

/** Puts back the `--` that Commander drops, which the shell needs in `set /a -- -1`. */
export function withSeparator(words: readonly string[], argv: readonly string[]): readonly string[] {
  if (!argv.includes("--")) return words;
  const tail = argv.slice(argv.indexOf("--"));
  const at = words.length - tail.length + 1;
  return at <= 0 || words[at - 1] === "--" ? words : [...words.slice(0, at), ...tail];
}
