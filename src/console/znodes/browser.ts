import { isUtf8 } from "node:buffer";
import { OnDemandSession } from "../../admin/zookeeper/on-demand-session.ts";
import type { Host } from "../../host/host.ts";
import { checkPath } from "../../kafka/znodes/names.ts";
import { errorCode, OperationalError } from "../../lib/error.ts";
import type { Outcome, ZooKeeperClient } from "../../zookeeper/client/client.ts";
import { parseConnectString } from "../../zookeeper/client/connect-string.ts";
import type { ZooKeeperSecurity } from "../../zookeeper/client/security.ts";
import { ErrorCode, type Stat } from "../../zookeeper/client/vocabulary.ts";
import { factsOf, meaningOf, type Fact, type Meaning } from "./meaning.ts";
import { aclIdText, withoutSecrets } from "./secrets.ts";

export interface Znode {
  readonly stat: Stat;
  readonly meaning: Meaning | null;
  /** Null if the data is not what Kafka writes there. */
  readonly facts: readonly Fact[] | null;
  /** `denied` if the ACL forbids reading. `content` is in hex for `binary`. */
  readonly format: "empty" | "text" | "binary" | "denied";
  readonly content: string;
  readonly isTruncated: boolean;
  readonly hasHiddenSecrets: boolean;
  readonly acl: readonly { readonly id: string; readonly permissions: string }[];
}

export interface ChildrenPage {
  /** The number of children that match the filter. */
  readonly total: number;
  readonly children: readonly {
    readonly name: string;
    readonly meaning: Meaning | null;
    readonly children: number;
    readonly bytes: number;
    readonly isEphemeral: boolean;
  }[];
}

export interface PageRequest {
  /** A part of the name, in any case. */
  readonly filter: string;
  readonly offset: number;
  readonly limit: number;
}

const TEXT_BYTES_MAX = 256 * 1024;
const BINARY_BYTES_MAX = 16 * 1024;
/** Only long lists are worth keeping, and only a few fit. */
const CACHED_CHILDREN_MIN = 1000;
const CACHED_LISTS_MAX = 4;
/** In the order of the permission bits. */
const PERMISSIONS = ["read", "write", "create", "delete", "admin"];

/**
 * Reads znodes, over a session that it keeps only while it is used. Methods throw EINVAL, ERR_ZNODE_NOT_FOUND,
 * ERR_ZNODE_AUTHORIZATION_FAILED, or ERR_UNREACHABLE if ZooKeeper does not respond in time.
 */
export class ZnodeBrowser {
  readonly #connect: string;
  readonly #session: OnDemandSession;
  readonly #lists = new Map<string, { readonly pzxid: Stat["pzxid"]; readonly names: readonly string[] }>();

  constructor(host: Host, connect: string, security?: ZooKeeperSecurity) {
    this.#connect = connect;
    this.#session = new OnDemandSession(host, { connect, security, onClose: () => this.#lists.clear() });
  }

  read(path: string): Promise<Znode> {
    return this.#with(path, async (client) => {
      const [node, acl] = await Promise.all([client.getData(path), client.getACL(path)]);
      const isDenied = !node.ok && node.code === ErrorCode.noAuth;
      const { data: stored, stat } = isDenied
        ? { data: null, stat: valueOf(path, await client.exists(path)) }
        : valueOf(path, node);
      const data = withoutSecrets(parseConnectString(this.#connect).chroot + path, stored);
      const meaning = meaningOf(path);
      return {
        stat,
        meaning,
        facts: meaning === null ? [] : factsOf(path, meaning, data),
        ...(isDenied ? { format: "denied", content: "", isTruncated: false } : contentOf(data)),
        hasHiddenSecrets: data !== stored,
        acl: (acl.ok ? (acl.value.acl ?? []) : []).map(({ perms, id }) => ({
          id: aclIdText(id.scheme ?? "", id.id ?? ""),
          permissions: PERMISSIONS.filter((_name, bit) => (perms & (1 << bit)) !== 0).join(", "),
        })),
      };
    });
  }

  /** Numbers come first, by value; then the other names. */
  children(path: string, { filter, offset, limit }: PageRequest): Promise<ChildrenPage> {
    return this.#with(path, async (client) => {
      const all = await this.#names(client, path);
      const wanted = filter.toLowerCase();
      const names = wanted === "" ? all : all.filter((name) => name.toLowerCase().includes(wanted));
      const children = names.slice(offset, offset + limit).map(async (name) => {
        const child = `${path === "/" ? "" : path}/${name}`;
        const found = await client.exists(child);
        const { numChildren = 0, dataLength = 0, ephemeralOwner = 0n } = found.ok ? found.value : {};
        const isEphemeral = ephemeralOwner !== 0n;
        return { name, meaning: meaningOf(child), children: numChildren, bytes: dataLength, isEphemeral };
      });
      return { total: names.length, children: await Promise.all(children) };
    });
  }

  close(): Promise<void> {
    return this.#session.close();
  }

  async #names(client: ZooKeeperClient, path: string): Promise<readonly string[]> {
    const cached = this.#lists.get(path);
    if (cached !== undefined && valueOf(path, await client.exists(path)).pzxid === cached.pzxid) return cached.names;
    const { children, stat } = valueOf(path, await client.getChildren(path));
    const isNumber = /^\d+$/;
    const names = [
      ...children.filter((name) => isNumber.test(name)).toSorted((a, b) => a.length - b.length || (a < b ? -1 : 1)),
      ...children.filter((name) => !isNumber.test(name)).toSorted(),
    ];
    this.#lists.delete(path);
    if (names.length >= CACHED_CHILDREN_MIN) this.#lists.set(path, { pzxid: stat.pzxid, names });
    for (const oldest of [...this.#lists.keys()].slice(0, -CACHED_LISTS_MAX)) this.#lists.delete(oldest);
    return names;
  }

  async #with<T>(path: string, work: (client: ZooKeeperClient) => Promise<T>): Promise<T> {
    checkZnodePath(path);
    return this.#session.use(work);
  }
}

function checkZnodePath(path: string): void {
  try {
    if (path === "/" || checkPath(path).startsWith("/")) return;
  } catch (error) {
    if (errorCode(error) !== "ERR_ZNODE_NAME") throw error;
  }
  throw new OperationalError("EINVAL", `${JSON.stringify(path)} is not a znode path, such as /brokers/ids`);
}

function valueOf<T>(path: string, outcome: Outcome<T>): T {
  if (outcome.ok) return outcome.value;
  if (outcome.code === ErrorCode.noNode)
    throw new OperationalError("ERR_ZNODE_NOT_FOUND", `znode ${path} does not exist`);
  if (outcome.code === ErrorCode.noAuth)
    throw new OperationalError("ERR_ZNODE_AUTHORIZATION_FAILED", `the ACL of znode ${path} does not allow reading it`);
  throw new OperationalError("ERR_ZOOKEEPER", `ZooKeeper returned error ${outcome.code} for ${path}; try again`);
}

function contentOf(data: Buffer | null): Pick<Znode, "format" | "content" | "isTruncated"> {
  if (data === null || data.length === 0) return { format: "empty", content: "", isTruncated: false };
  const isText = isUtf8(data) && !data.some((byte) => byte < 9 || (byte > 13 && byte < 32));
  const bytesMax = isText ? TEXT_BYTES_MAX : BINARY_BYTES_MAX;
  return {
    format: isText ? "text" : "binary",
    content: data.toString(isText ? "utf8" : "hex", 0, bytesMax),
    isTruncated: data.length > bytesMax,
  };
}
