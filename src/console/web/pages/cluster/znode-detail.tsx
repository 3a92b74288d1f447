import { Fragment, type ReactNode } from "react";
import { Badge, Link, links, useFormat, type OutputOf } from "../../ui/index.ts";
import { useClusterText } from "./cluster-texts.ts";
import { BrokerLink } from "./parts.tsx";
import { ZnodeChildren } from "./znode-children.tsx";
import { useZnodeText } from "./znode-texts.ts";
import { useZooKeeperText } from "./zookeeper-texts.ts";

type Znode = OutputOf<"GET /zookeeper/znode">;

/** What a znode is for, what its data says, and then the data itself. */
export function ZnodeDetail({ path, znode }: { readonly path: string; readonly znode: Znode }): ReactNode {
  const [t, texts, format] = [useZooKeeperText(), useZnodeText(), useFormat()];
  const { meaning, facts } = znode;
  const [title, purpose] = meaning === null ? [t.foreign, t.foreignHint] : texts[meaning.kind];
  const { topic = null, broker = null } = meaning ?? {};
  return (
    <div className="stack">
      <div className="znode-purpose">
        <h3>
          {title} {znode.ephemeralOwner !== null && <Badge tone="warn">{t.ephemeral}</Badge>}
        </h3>
        <p>{purpose}</p>
        {(topic !== null || broker !== null) && (
          <div className="row">
            {topic !== null && <Link href={links.topic(topic)}>{t.openTopic(topic)}</Link>}
            {broker !== null && <BrokerLink id={broker} />}
          </div>
        )}
      </div>
      {facts === null && <p className="quiet">{t.malformed}</p>}
      {znode.format !== "empty" && (
        <div className={facts === null || facts.length === 0 ? undefined : "halves"}>
          {facts !== null && facts.length > 0 && <Reading facts={facts} />}
          <Data znode={znode} />
        </div>
      )}
      {znode.children > 0 && znode.format !== "denied" && <ZnodeChildren path={path} count={znode.children} />}
      <dl className="pairs znode-stat">
        <dt>{t.created}</dt>
        <dd>
          {znode.createdAtMs > 0 && `${format.dateTime(znode.createdAtMs)} · `}zxid {znode.czxid}
        </dd>
        <dt>{t.modified}</dt>
        <dd>
          {znode.modifiedAtMs > 0 && `${format.dateTime(znode.modifiedAtMs)} · `}zxid {znode.mzxid}
        </dd>
        <dt>{t.version}</dt>
        <dd>{znode.version}</dd>
        {znode.ephemeralOwner !== null && (
          <>
            <dt>{t.owner}</dt>
            <dd>{znode.ephemeralOwner}</dd>
          </>
        )}
        <dt>ACL</dt>
        <dd>{znode.acl.map(({ id, permissions }) => `${id} (${permissions})`).join("; ") || "–"}</dd>
      </dl>
    </div>
  );
}

function Reading({ facts }: { readonly facts: NonNullable<Znode["facts"]> }): ReactNode {
  const [t, words] = [useZooKeeperText(), useClusterText()];
  const show = ({ name, value }: (typeof facts)[number]): ReactNode => {
    if (typeof value === "string") return name === "topic" ? <Link href={links.topic(value)}>{value}</Link> : value;
    return value.length === 0 ? words.none : value.map((id) => <BrokerLink key={id} id={id} />);
  };
  return (
    <section aria-label={t.meaning}>
      <div className="znode-section">
        <h3>{t.meaning}</h3>
      </div>
      <dl className="pairs">
        {facts.map((fact, index) => (
          <Fragment key={index}>
            <dt>{t.facts[fact.name]}</dt>
            <dd className="row">{show(fact)}</dd>
          </Fragment>
        ))}
      </dl>
    </section>
  );
}

function Data({ znode }: { readonly znode: Znode }): ReactNode {
  const [t, format] = [useZooKeeperText(), useFormat()];
  const isBinary = znode.format === "binary";
  return (
    <section aria-label={t.data}>
      <div className="znode-section">
        <h3>
          {isBinary ? t.binary : t.data} · {format.bytes(znode.bytes)}
        </h3>
      </div>
      {znode.format === "denied" ? (
        <p className="quiet">{t.denied}</p>
      ) : (
        <pre className="listing" tabIndex={0}>
          {isBinary ? hexDump(znode.content) : indented(znode.content)}
        </pre>
      )}
      {znode.hasHiddenSecrets && <p className="quiet">{t.secretsHidden}</p>}
      {znode.isTruncated && <p className="quiet">{t.truncated}</p>}
    </section>
  );
}

/** JSON is indented only if parsing changes nothing in it, as it would in a 64-bit number. */
function indented(text: string): string {
  try {
    const value: unknown = JSON.parse(text);
    if (JSON.stringify(value) !== text) return text;
    return JSON.stringify(value, null, 2).replaceAll(/\[\n[\d\s,-]+\]/g, (list) => list.replaceAll(/\s/g, ""));
  } catch {
    return text;
  }
}

function hexDump(hex: string): string {
  const lines = (hex.match(/.{1,32}/g) ?? []).map((line, index) => {
    const bytes = line.match(/../g) ?? [];
    const text = bytes
      .map((byte) => String.fromCharCode(Number.parseInt(byte, 16)))
      .join("")
      .replaceAll(/[^ -~]/g, ".");
    return `${(16 * index).toString(16).padStart(4, "0")}  ${bytes.join(" ").padEnd(47)}  ${text}`;
  });
  return lines.join("\n");
}
