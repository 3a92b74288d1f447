import { useState, type ReactNode } from "react";
import { usersTopicsFirst } from "../../../../admin/own-topics.ts";
import {
  Badge,
  Button,
  Card,
  Checkbox,
  Dialog,
  Empty,
  Field,
  Input,
  Link,
  links,
  Loaded,
  Page,
  SearchInput,
  setParams,
  Table,
  Tabs,
  useAction,
  useApi,
  useFormat,
  useParam,
  useParams,
  type OutputOf,
} from "../../ui/index.ts";
import { settingValue } from "../../ui/quantities.ts";
import { QuantityHint, SettingValue } from "../data/settings.tsx";
import { useBrokersText } from "./brokers-texts.ts";
import { Share } from "./brokers.tsx";
import { useClusterText } from "./cluster-texts.ts";
import { BrokerBadges, LIVE, SLOW } from "./parts.tsx";

type Setting = OutputOf<"GET /brokers/:id/settings">["settings"][number];

const REPLICA_TONES = { leader: "info", "in-sync": "neutral", "out-of-sync": "warn", future: "warn" } as const;

export function BrokerPage(): ReactNode {
  const { id = "" } = useParams();
  const [t, words] = [useBrokersText(), useClusterText()];
  const [tab] = useParam("tab", "directories");
  const query = useApi("GET /brokers", {}, LIVE);
  const broker = query.data?.brokers.find((one) => String(one.id) === id);
  const subtitle = broker && (
    <span className="row">
      <code>{broker.address}</code>
      {broker.rack !== null && `${t.rack} ${broker.rack}`}
      <Link href={links.znode(`/brokers/ids/${id}`)}>{t.registration}</Link>
    </span>
  );
  return (
    <Page
      title={broker === undefined ? t.title : words.broker(broker.id)}
      description={subtitle}
      crumbs={[{ label: t.title, href: "/brokers" }]}
      status={broker && <BrokerBadges broker={broker} />}
    >
      <Loaded query={query}>
        {({ brokers }) =>
          broker === undefined ? (
            <Empty title={t.unknown(id)} />
          ) : (
            <div className="stack">
              <div className="stage">
                {(["leaders", "replicas", "bytes"] as const).map((of) => (
                  <Card key={of} title={words[of === "bytes" ? "size" : of]}>
                    <Share broker={broker} all={brokers} of={of} />
                  </Card>
                ))}
              </div>
              <Tabs
                label={t.title}
                value={tab}
                onChange={(next) => setParams({ tab: next, filter: undefined })}
                options={[
                  { value: "directories", label: t.directories },
                  { value: "settings", label: t.settings },
                ]}
              />
              {broker.state === "down" || broker.state === "unreachable" ? (
                <Empty title={t.silent} />
              ) : tab === "settings" ? (
                <Settings id={broker.id} />
              ) : (
                <Directories id={broker.id} />
              )}
            </div>
          )
        }
      </Loaded>
    </Page>
  );
}

function Directories({ id }: { readonly id: number }): ReactNode {
  const [t, words, format] = [useBrokersText(), useClusterText(), useFormat()];
  const [filter, setFilter] = useParam("filter");
  return (
    <Loaded query={useApi("GET /brokers/:id/log-dirs", { id, filter }, { ...SLOW, keepPrevious: true })}>
      {({ directories, replicas, total }) =>
        directories.length === 0 ? (
          <Empty title={t.noDirectories} />
        ) : (
          <>
            <Card flush>
              <Table
                label={t.directories}
                rows={directories}
                rowKey={({ path }) => path}
                columns={[
                  {
                    id: "directory",
                    header: t.directory,
                    cell: ({ path }) => <code>{path}</code>,
                  },
                  {
                    id: "state",
                    header: words.state,
                    cell: ({ error }) => <Badge tone={error === null ? "good" : "bad"}>{error ?? t.online}</Badge>,
                  },
                  {
                    id: "replicas",
                    header: words.replicas,
                    align: "right",
                    cell: (one) => format.number(one.replicas),
                  },
                  { id: "size", header: words.size, align: "right", cell: ({ bytes }) => format.bytes(bytes) },
                ]}
              />
            </Card>
            <Card
              flush
              title={replicas.length < total ? t.largest(replicas.length, total) : t.holds(total)}
              actions={<SearchInput label={t.filterReplicas} value={filter} onChange={setFilter} />}
            >
              <Table
                label={words.replicas}
                rows={usersTopicsFirst(replicas)}
                empty={<Empty title={filter === "" ? words.none : words.noMatch} />}
                rowKey={({ topic, partition, directory }) => `${directory}/${topic}-${partition}`}
                columns={[
                  {
                    id: "partition",
                    header: words.partition,
                    cell: ({ topic, partition }) => <Link href={links.topic(topic)}>{`${topic}-${partition}`}</Link>,
                  },
                  {
                    id: "role",
                    header: t.role,
                    cell: ({ role }) => <Badge tone={REPLICA_TONES[role]}>{t.replicaRoles[role]}</Badge>,
                  },
                  {
                    id: "directory",
                    header: t.directory,
                    cell: ({ directory }) => <code>{directory}</code>,
                  },
                  { id: "size", header: words.size, align: "right", cell: ({ bytes }) => format.bytes(bytes) },
                ]}
              />
            </Card>
          </>
        )
      }
    </Loaded>
  );
}

function Settings({ id }: { readonly id: number }): ReactNode {
  const [t, words] = [useBrokersText(), useClusterText()];
  const [filter, setFilter] = useParam("filter");
  const [edited, setEdited] = useState<Setting>();
  const isDefault = ({ source }: Setting): boolean => source === "DEFAULT_CONFIG";
  return (
    <Card
      flush
      title={t.settings}
      actions={<SearchInput label={t.filterSettings} value={filter} onChange={setFilter} />}
    >
      <Loaded query={useApi("GET /brokers/:id/settings", { id }, SLOW)}>
        {({ settings }) => (
          <Table
            label={t.settings}
            rows={settings
              .filter(({ name }) => name.includes(filter.trim().toLowerCase()))
              .toSorted((a, b) => Number(isDefault(a)) - Number(isDefault(b)))}
            empty={<Empty title={words.noMatch} />}
            rowKey={({ name }) => name}
            columns={[
              { id: "name", header: t.name, cell: ({ name }) => <code>{name}</code> },
              {
                id: "value",
                header: t.value,
                cell: (one) => (one.sensitive ? <span className="quiet">{t.hidden}</span> : <SettingValue {...one} />),
              },
              {
                id: "source",
                header: t.source,
                cell: (one) => (
                  <Badge tone={isDefault(one) ? "neutral" : "info"}>{t.sources[one.source] ?? one.source}</Badge>
                ),
              },
              {
                id: "actions",
                header: t.change,
                cell: (one) =>
                  one.readOnly ? (
                    <span className="quiet">{t.needsRestart}</span>
                  ) : (
                    <Button small changes label={t.editSetting(one.name)} onClick={() => setEdited(one)}>
                      {t.edit}
                    </Button>
                  ),
              },
            ]}
          />
        )}
      </Loaded>
      {edited !== undefined && <SettingDialog id={id} setting={edited} close={() => setEdited(undefined)} />}
    </Card>
  );
}

function SettingDialog({ id, setting, close }: { id: number; setting: Setting; close: () => void }): ReactNode {
  const t = useBrokersText();
  const [value, setValue] = useState(setting.value ?? "");
  const [isUnset, setUnset] = useState(false);
  const alter = useAction("POST /brokers/:id/settings");
  const run = () =>
    alter.mutateAsync({ id, name: setting.name, value: isUnset ? null : settingValue(setting.name, value) });
  return (
    <Dialog title={t.editSetting(setting.name)} submit={{ label: t.save, run }} onClose={close}>
      <Field
        label={t.value}
        hint={
          <>
            <QuantityHint name={setting.name} text={value} />
            {t.editHint}
          </>
        }
      >
        <Input
          type={setting.sensitive ? "password" : "text"}
          value={value}
          disabled={isUnset}
          onChange={({ target }) => setValue(target.value)}
        />
      </Field>
      {setting.source === "DYNAMIC_BROKER_CONFIG" && <Checkbox label={t.unset} value={isUnset} onChange={setUnset} />}
    </Dialog>
  );
}
