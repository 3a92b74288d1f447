import { Fragment, useEffect, useRef, useState, type ReactNode } from "react";
import {
  Card,
  Empty,
  Input,
  Link,
  links,
  Loaded,
  navigate,
  Page,
  Table,
  useApi,
  useFormat,
  useParam,
} from "../../ui/index.ts";
import { useClusterText } from "./cluster-texts.ts";
import { AddressAndBuild, LIVE, Pulse, RoleBadge, SLOW, type Member } from "./parts.tsx";
import { ZnodeDetail } from "./znode-detail.tsx";
import { pathsTo, ZnodeTree } from "./znode-tree.tsx";
import { useZooKeeperText } from "./zookeeper-texts.ts";

/** As in cluster.css. */
const STACKED = "(max-width: 1050px)";

export function ZooKeeperPage(): ReactNode {
  const t = useZooKeeperText();
  return (
    <Page title={t.title} description={t.subtitle}>
      <Loaded query={useApi("GET /zookeeper", {}, LIVE)}>
        {({ members }) =>
          members.length === 0 ? (
            <Empty title={t.missing}>{t.missingHint}</Empty>
          ) : (
            <div className="stack">
              <Members members={members} />
              <Znodes />
            </div>
          )
        }
      </Loaded>
    </Page>
  );
}

function Members({ members }: { readonly members: readonly Member[] }): ReactNode {
  const [t, words, format] = [useZooKeeperText(), useClusterText(), useFormat()];
  const stat = (header: string, show: (stats: NonNullable<Member["stats"]>) => ReactNode) => ({
    id: header,
    header,
    align: "right" as const,
    cell: ({ stats }: Member) => (stats === null ? "–" : show(stats)),
  });
  const buildOf = ({ stats }: Member): ReactNode => {
    if (stats === null) return "–";
    return stats.build === null ? t.noBuild : <code title={stats.build}>{stats.build}</code>;
  };
  const lagOf = ({ lag }: Member): ReactNode =>
    lag === null ? (
      "–"
    ) : (
      <span className="row">
        <Pulse tone={lag === 0 ? "good" : "warn"} />
        {lag === 0 ? t.inSync : t.behind(lag)}
      </span>
    );
  return (
    <Card flush>
      <Table
        label={t.members}
        rows={members}
        rowHeight={52}
        rowKey={({ address }) => address}
        columns={[
          {
            id: "memberColumn",
            header: t.memberColumn,
            cell: ({ id }) => <strong>{id === null ? "–" : words.member(id)}</strong>,
          },
          { id: "role", header: t.role, cell: ({ role }) => <RoleBadge role={role} /> },
          {
            id: "address",
            header: words.addressAndBuild,
            cell: (member) => <AddressAndBuild address={member.address} build={buildOf(member)} />,
          },
          { id: "lag", header: t.lag, cell: lagOf },
          stat("Zxid", ({ zxid }) => <code>{zxid}</code>),
          stat(t.znodes, ({ znodes }) => format.number(znodes)),
          stat(t.connections, ({ connections }) => format.number(connections)),
          stat(t.latency, ({ latencyMs }) => `${format.number(latencyMs)} ms`),
          stat(t.version, ({ version }) => version),
        ]}
      />
    </Card>
  );
}

function Znodes(): ReactNode {
  const t = useZooKeeperText();
  const [chosen] = useParam("path");
  const path = chosen || "/controller";
  const [visits, setVisits] = useState(0);
  const query = useApi("GET /zookeeper/znode", { path }, SLOW);
  const select = (next: string): void => {
    navigate(links.znode(next));
    setVisits(visits + 1);
  };
  const detail = useRef<HTMLDivElement>(null);
  // On a narrow screen, the data is below the tree.
  useEffect(() => {
    if (chosen !== "" && matchMedia(STACKED).matches) detail.current?.scrollIntoView();
  }, [chosen, visits]);
  const goTo = (
    <form action={(form) => select(pathsTo(`/${(form.get("path") as string).trim()}`).at(-1) ?? "/")}>
      <Input name="path" aria-label={t.goTo} placeholder={t.goTo} maxLength={4096} autoComplete="off" />
    </form>
  );
  return (
    <div className="znodes">
      <Card title={t.tree} actions={goTo}>
        <ZnodeTree selected={path} select={select} />
      </Card>
      <Card>
        <div className="stack znode-detail" ref={detail}>
          <nav className="znode-path" aria-label={t.path}>
            <Link href={links.znode("/")}>/</Link>
            {pathsTo(path).map((step, index) => (
              <Fragment key={step}>
                {index > 0 && "/"}
                <Link href={links.znode(step)}>{step.slice(step.lastIndexOf("/") + 1)}</Link>
              </Fragment>
            ))}
          </nav>
          <Loaded query={query}>{(znode) => <ZnodeDetail key={path} path={path} znode={znode} />}</Loaded>
        </div>
      </Card>
    </div>
  );
}
