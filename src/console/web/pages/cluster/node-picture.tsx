import { useMemo, useRef, useState, type CSSProperties, type ReactNode } from "react";
import { usersTopicsFirst } from "../../../../admin/own-topics.ts";
import { Link, links, navigate, threadColor, useFormat, type Tone } from "../../ui/index.ts";
import { useClusterText } from "./cluster-texts.ts";
import { replicaKey, useLeaderFlights } from "./leader-flights.ts";
import { NodeControls } from "./node-controls.tsx";
import { useOverviewText } from "./overview-texts.ts";
import { BrokerBadges, BrokerLink, Pulse, RoleBadge, type Broker, type Overview } from "./parts.tsx";

type Node = Overview["nodes"][number];
type Partition = Overview["shown"][number];

const ROOMY_SQUARES_MAX = 64;
const ROLES = ["leader", "follower", "lagging", "offline"] as const;

const nameOf = ({ topic, partition }: Partition): string => `${topic}-${partition}`;
const hueOf = (broker: number): CSSProperties => ({ "--hue": threadColor(broker) }) as CSSProperties;

/** Each node with its ZooKeeper role, its broker, and a square for each replica. A solid square is a leader.
 * Its colour is that of the preferred leader, so that leaders which have moved stand out. */
export function NodePicture({ overview }: { readonly overview: Overview }): ReactNode {
  const t = useOverviewText();
  const { nodes, shown } = overview;
  const stage = useRef<HTMLDivElement>(null);
  const [hovered, setHovered] = useState<string>();
  const leaders = useMemo(() => new Map(shown.map((one) => [nameOf(one), one.leader])), [shown]);
  useLeaderFlights(stage, leaders);
  const partitions = usersTopicsFirst(shown).toSorted((a, b) => (a.replicas[0] ?? 0) - (b.replicas[0] ?? 0));
  const pointed = shown.find((one) => nameOf(one) === hovered);

  const squaresOf = ({ id, state, leaders: led, replicas }: Broker): ReactNode => {
    const isSilent = state === "down" || state === "unreachable";
    const roleOf = ({ leader, isr }: Partition): (typeof ROLES)[number] => {
      if (leader === id) return isSilent ? "offline" : "leader";
      if (leader < 0 && isr.includes(id)) return "offline";
      return isr.includes(id) && !isSilent ? "follower" : "lagging";
    };
    if (replicas === 0) return <p className="node-warning">{t.noReplicas}</p>;
    return (
      <div
        className="squares"
        data-dense={shown.length > ROOMY_SQUARES_MAX}
        role="img"
        aria-label={t.squares(led, replicas)}
        onMouseLeave={() => setHovered(undefined)}
      >
        {partitions
          .filter((one) => one.replicas.includes(id))
          .map((one) => (
            <span
              key={nameOf(one)}
              className="square"
              title={nameOf(one)}
              data-replica={replicaKey(nameOf(one), id)}
              data-role={roleOf(one)}
              style={hueOf(one.replicas[0] ?? 0)}
              data-hovered={nameOf(one) === hovered}
              onMouseEnter={() => setHovered(nameOf(one))}
              onClick={() => navigate(links.topic(one.topic))}
            >
              {roleOf(one) === "leader" && <i />}
            </span>
          ))}
      </div>
    );
  };

  return (
    <>
      <div className="stage" ref={stage}>
        {nodes.map((node) => (
          <NodeCard key={node.local?.id ?? node.broker?.id ?? node.member?.address} node={node} overview={overview}>
            {node.broker && squaresOf(node.broker)}
          </NodeCard>
        ))}
      </div>
      <div className="stage-legend">
        <ul>
          {ROLES.map((role) => (
            <li key={role}>
              <span className="square" data-role={role}>
                {role === "leader" && <i />}
              </span>
              {t.legend[role]}
            </li>
          ))}
          {shown.length < overview.partitions && <li>{t.selection(shown.length, overview.partitions)}</li>}
        </ul>
        {pointed === undefined ? (
          <ul>
            <li>{t.colour}</li>
            {nodes
              .flatMap(({ broker }) => broker ?? [])
              .map(({ id }) => (
                <li key={id}>
                  <span className="square" style={hueOf(id)}>
                    <i />
                  </span>
                  {id}
                </li>
              ))}
          </ul>
        ) : (
          <span>
            <strong>{nameOf(pointed)}</strong> · {t.hovered(pointed.leader, pointed.isr)}
          </span>
        )}
      </div>
    </>
  );
}

function toneOf({ broker, member }: Node): Tone {
  if (member?.role === "unknown" && (broker?.state ?? "up") === "up") return "neutral";
  const parts = [broker && broker.state === "up", member && member.stats !== null].filter((part) => part !== null);
  if (parts.length > 0 && parts.every(Boolean)) return (broker?.outOfSync ?? 0) > 0 ? "warn" : "good";
  return parts.some(Boolean) || broker?.state === "joining" || member?.role === "electing" ? "warn" : "bad";
}

interface NodeCardProps {
  readonly node: Node;
  readonly overview: Overview;
  readonly children: ReactNode;
}

function NodeCard({ node, overview, children }: NodeCardProps): ReactNode {
  const [t, words, format] = [useOverviewText(), useClusterText(), useFormat()];
  const { broker, member, local } = node;
  const id = local?.id ?? broker?.id ?? member?.id ?? null;
  const title = id === null ? member?.address : broker === null && local === null ? words.member(id) : t.node(id);
  const rate = overview.history.at(-1)?.rates.find((one) => one.broker === broker?.id);
  const lag = member?.lag ?? 0;
  return (
    <section className="node" data-tone={toneOf(node)} aria-label={title}>
      <div className="node-head">
        <Pulse tone={toneOf(node)} />
        <h3>{title}</h3>
        {local !== null && <NodeControls node={local} nodes={overview.nodes} />}
      </div>
      {member !== null && (
        <div className="node-part node-member">
          <span className="node-label">
            <Link href="/zookeeper">ZooKeeper</Link>
          </span>
          <RoleBadge role={member.role} />
          <span className="node-note">
            {member.stats === null ? member.address : lag > 0 ? t.behind(lag) : t.epoch(member.stats.epoch)}
          </span>
        </div>
      )}
      {broker === null ? (
        <p className="node-part quiet">{local === null ? t.noBroker : words.brokerStates.down}</p>
      ) : (
        <>
          <div className="node-part">
            <span className="node-label">
              <BrokerLink id={broker.id} />
            </span>
            <BrokerBadges broker={broker} />
          </div>
          {children}
          {broker.state === "unreachable" && broker.leaders > 0 && <p className="node-warning">{t.awaitingExpiry}</p>}
          <dl className="node-figures">
            <div>
              <dt>{words.leaders}</dt>
              <dd>{format.number(broker.leaders)}</dd>
            </div>
            <div>
              <dt>{words.size}</dt>
              <dd>{broker.bytes === null ? "–" : format.bytes(broker.bytes)}</dd>
            </div>
            <div>
              <dt>{t.recordsPerSecond}</dt>
              <dd>{rate === undefined ? "–" : format.number(Math.round(rate.recordsPerSecond))}</dd>
            </div>
          </dl>
        </>
      )}
    </section>
  );
}
