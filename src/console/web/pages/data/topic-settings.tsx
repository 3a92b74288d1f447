import { useState, type ReactNode } from "react";
import type { TopicSetting } from "../../../views/topics.ts";
import {
  Badge,
  Button,
  Card,
  Empty,
  Field,
  Input,
  Loaded,
  Notice,
  SearchInput,
  Table,
  useApi,
  useParam,
} from "../../ui/index.ts";
import { call, FormDialog } from "./forms.tsx";
import { Check, includes } from "./parts.tsx";
import { useText } from "./texts.ts";

const isOwn = ({ source }: TopicSetting): boolean => source === "DYNAMIC_TOPIC_CONFIG";

export function TopicSettings({ topic }: { readonly topic: string }): ReactNode {
  const t = useText();
  const [search, setSearch] = useParam("q");
  const [editing, setEditing] = useState<TopicSetting>();
  const query = useApi("GET /topics/:topic/settings", { topic }, { refreshMs: 2000 });
  return (
    <Card
      flush
      title={t.topics.settings}
      actions={<SearchInput label={t.topics.searchSettings} value={search} onChange={setSearch} />}
    >
      <Loaded query={query}>
        {({ settings }) => (
          <Table
            label={t.topics.settings}
            rows={settings
              .filter(({ name }) => includes(name, search))
              .toSorted((a, b) => Number(isOwn(b)) - Number(isOwn(a)))}
            rowKey={({ name }) => name}
            empty={<Empty title={t.common.noMatch}>{t.common.noMatchHint}</Empty>}
            columns={[
              {
                id: "name",
                header: t.topics.name,
                width: "minmax(16rem, 2fr)",
                cell: ({ name }) => <span className="mono">{name}</span>,
              },
              {
                id: "value",
                header: t.topics.value,
                width: "minmax(10rem, 2fr)",
                cell: ({ value, sensitive }) =>
                  sensitive ? <Badge>{t.topics.hidden}</Badge> : <span className="mono">{value}</span>,
              },
              {
                id: "source",
                header: t.topics.source,
                cell: (one) =>
                  isOwn(one) ? (
                    <Badge tone="info">{t.topics.own}</Badge>
                  ) : (
                    <span className="muted">
                      {one.source === "DEFAULT_CONFIG" ? t.topics.default : t.topics.fromBroker}
                    </span>
                  ),
              },
              {
                id: "actions",
                header: t.common.actions,
                width: 120,
                align: "right",
                cell: (one) => (
                  <Button
                    changes
                    small
                    variant="ghost"
                    label={t.topics.editSetting(one.name)}
                    onClick={() => setEditing(one)}
                  >
                    {t.topics.edit}
                  </Button>
                ),
              },
            ]}
          />
        )}
      </Loaded>
      {editing && <EditSetting topic={topic} setting={editing} onClose={() => setEditing(undefined)} />}
    </Card>
  );
}

function EditSetting({
  topic,
  setting,
  onClose,
}: {
  readonly topic: string;
  readonly setting: TopicSetting;
  readonly onClose: () => void;
}): ReactNode {
  const t = useText();
  const [inherit, setInherit] = useState("");
  const { name } = setting;
  return (
    <FormDialog
      title={t.topics.editSetting(name)}
      action={t.topics.save}
      onSubmit={(field) =>
        call(
          "POST /topics/:topic/settings",
          inherit === ""
            ? { topic, set: { [name]: field("value").trim() }, unset: [] }
            : { topic, set: {}, unset: [name] },
        )
      }
      onClose={onClose}
    >
      <Field label={t.topics.value}>
        <Input
          name="value"
          type={setting.sensitive ? "password" : "text"}
          className="mono"
          disabled={inherit !== ""}
          defaultValue={setting.value ?? ""}
        />
      </Field>
      {isOwn(setting) && <Check label={t.topics.useDefault} value={inherit} onChange={setInherit} />}
      {/retention|cleanup/.test(name) && <Notice tone="warn">{t.topics.retentionWarning}</Notice>}
    </FormDialog>
  );
}
