import { basename, dirname } from "node:path";
import { USER_FILE_BYTES_MAX, type Disk } from "../../host/disk.ts";
import { replaceFile } from "../../host/durable-file.ts";
import { isWildcardAddress } from "../../host/net.ts";
import { isOperational, OperationalError, plainMessage, toError } from "../../lib/error.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import { decodeProperties, escapeNonAscii } from "../../lib/java/properties.ts";
import { decodeLeniently, textLayout } from "../../lib/text/text-file.ts";
import { formatEnsemble, formatMember, isEnsembleKey, type Ensemble, type Member } from "./ensemble.ts";

/** Holds a member's own server line while the committed config has none. Apache ZooKeeper ignores the key. */
export const NON_MEMBER_KEY = "odradek.nonMemberAddress";
export const NEXT_SUFFIX = ".dynamic.next";

/**
 * The files in which a member with reconfigEnabled keeps its config, beside its config file. Each is replaced
 * atomically. Methods reject with ZK_CONFIG_WRITE. Sources: QuorumPeerConfig, QuorumPeer.setQuorumVerifier.
 */
export class DynamicFiles {
  readonly #disk: Disk;
  readonly #path: string;

  /** `path` is that of the config file. */
  constructor(disk: Disk, path: string) {
    this.#disk = disk;
    this.#path = path;
  }

  /** Copies the config file to `.bak`. */
  backUp(): Promise<void> {
    return this.#explained(async () => this.#replace(".bak", await this.#read()));
  }

  /** Writes the proposed config, or removes it. */
  writeNext(next: Ensemble | undefined): Promise<void> {
    return this.#explained(async () => {
      if (next !== undefined) return this.#replace(NEXT_SUFFIX, Buffer.from(`${formatEnsemble(next)}\n`));
      await this.#disk.remove(this.#path + NEXT_SUFFIX);
      await this.#disk.syncDirectory(dirname(this.#path));
    });
  }

  /** Writes `.dynamic.VERSION`. The change takes effect when the config file is replaced by one that names it. */
  writeCommitted(ensemble: Ensemble, self: Member): Promise<void> {
    return this.#explained(async () => {
      const suffix = `.dynamic.${ensemble.version.toString(16)}`;
      await this.#replace(suffix, Buffer.from(formatEnsemble(ensemble).replace(/version=\w+$/, "")));
      await this.#replace("", rewriteStatic(await this.#read(), { ensemble, self, dynamicPath: this.#path + suffix }));
    });
  }

  #read(): Promise<Buffer> {
    return this.#disk.readFile(this.#path, USER_FILE_BYTES_MAX);
  }

  #replace(suffix: string, content: Buffer): Promise<void> {
    const hasSecret = /password|superDigest/i.test(decodeLeniently(content));
    const name = basename(this.#path) + suffix;
    return replaceFile(this.#disk, dirname(this.#path), name, [content], hasSecret ? "private" : "truncate");
  }

  async #explained(write: () => Promise<void>): Promise<void> {
    try {
      await write();
    } catch (error) {
      if (!isOperational(error)) throw error;
      throw new OperationalError(
        "ZK_CONFIG_WRITE",
        `failed to store the ensemble's config in ${dirname(this.#path)}: ${plainMessage(toError(error))}. ` +
          `With reconfigEnabled=true, the member must be able to create files there and to replace ${this.#path}`,
        { cause: error },
      );
    }
  }
}

/** A comment, or an entry with its continuation lines. */
const ENTRY = /[ \t\f]*[#!][^\r\n]*(?:\r\n|\r|\n)?|(?:\\\r\n|\\[^]?|[^\\\r\n]+)*(?:\r\n|\r|\n)?/g;

/** Points the config file to the dynamic file. Unlike Apache ZooKeeper, keeps the comments and the order of the rest. */
export function rewriteStatic(
  bytes: Buffer,
  { ensemble, self, dynamicPath }: { readonly ensemble: Ensemble; readonly self: Member; readonly dynamicPath: string },
): Buffer {
  const own = ensemble.members.find(({ id }) => id === self.id);
  const replaced = new Set(["dynamicConfigFile", "version", "peerType", NON_MEMBER_KEY]);
  const added = [`dynamicConfigFile=${dynamicPath.replaceAll("\\", "\\\\")}`];
  if (own === undefined) added.push(`${NON_MEMBER_KEY}=${formatMember(self)}`);
  if (self.clientAddress !== undefined) {
    replaced.add("clientPort").add("clientPortAddress");
    const { host, port } = self.clientAddress;
    // Otherwise the member would lose its client port at the next start.
    if (own?.clientAddress === undefined)
      pushAll(added, [`clientPort=${port}`, ...(isWildcardAddress(host) ? [] : [`clientPortAddress=${host}`])]);
  }
  const text =
    textLayout(bytes).wide === undefined
      ? bytes.toString("latin1")
      : decodeLeniently(bytes).replace(/[^\0-\x7f]/g, (char) => escapeNonAscii(char));
  const kept = (text.match(ENTRY) ?? []).filter((entry) => {
    const [key] = decodeProperties(Buffer.from(entry, "latin1"), "the config file").keys();
    return key === undefined || !(isEnsembleKey(key) || replaced.has(key));
  });
  const newline = text.includes("\r\n") ? "\r\n" : "\n";
  const head = kept
    .join("")
    .replace(/(?<=[^\r\n])$/, newline)
    // A backslash at the end of the file must not continue into the added lines.
    .replace(/(?<=\\\r?\n)$/, newline);
  return Buffer.from(head + added.map((line) => escapeNonAscii(line) + newline).join(""), "latin1");
}
