import { useState, type ReactNode } from "react";
import type { Setting } from "../../../views/settings.ts";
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
  useFormat,
  useParam,
} from "../../ui/index.ts";
import { call, FormDialog } from "./forms.tsx";
import { Check, includes } from "./parts.tsx";
import { useText } from "./texts.ts";
import { quantityOf, settingValue } from "../../ui/quantities.ts";
import { Harm } from "./harm.tsx";

const isOwn = ({ source }: Setting): boolean => source === "DYNAMIC_TOPIC_CONFIG" || source === "DYNAMIC_GROUP_CONFIG";

type Save = (change: { set: Record<string, string>; unset: string[] }) => Promise<unknown>;

export function TopicSettings({ topic }: { readonly topic: string }): ReactNode {
  const t = useText();
  const [search, setSearch] = useParam("q");
  const query = useApi("GET /topics/:topic/settings", { topic }, { refreshMs: 2000 });
  return (
    <Card
      flush
      title={t.topics.settings}
      actions={<SearchInput label={t.topics.searchSettings} value={search} onChange={setSearch} />}
    >
      <Loaded query={query}>
        {({ settings }) => (
          <SettingsTable
            settings={settings.filter(({ name }) => includes(name, search))}
            ownLabel={t.topics.own}
            topic={topic}
            onSave={(change) => call("POST /topics/:topic/settings", { topic, ...change })}
          />
        )}
      </Loaded>
    </Card>
  );
}

export function SettingsTable({
  settings,
  ownLabel,
  topic,
  onSave,
}: {
  /** Undefined for the settings of a group. */
  readonly topic?: string;
  readonly settings: readonly Setting[];
  readonly ownLabel: string;
  readonly onSave: Save;
}): ReactNode {
  const t = useText();
  const [editing, setEditing] = useState<Setting>();
  return (
    <>
      <Table
        label={t.topics.settings}
        rows={settings.toSorted((a, b) => Number(isOwn(b)) - Number(isOwn(a)))}
        rowKey={({ name }) => name}
        empty={<Empty title={t.common.noMatch}>{t.common.noMatchHint}</Empty>}
        columns={[
          {
            id: "name",
            header: t.topics.name,
            cell: ({ name }) => <span className="mono">{name}</span>,
          },
          {
            id: "value",
            header: t.topics.value,
            cell: (one) => (one.sensitive ? <Badge>{t.topics.hidden}</Badge> : <SettingValue {...one} />),
          },
          {
            id: "source",
            header: t.topics.source,
            cell: (one) =>
              isOwn(one) ? (
                <Badge tone="info">{ownLabel}</Badge>
              ) : (
                <span className="muted">
                  {one.source === "DEFAULT_CONFIG" ? t.topics.default : t.topics.fromBroker}
                </span>
              ),
          },
          {
            id: "actions",
            header: t.common.actions,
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
      {editing && <EditSetting topic={topic} setting={editing} onSave={onSave} onClose={() => setEditing(undefined)} />}
    </>
  );
}

/** A setting's number as a duration or a size. The largest numbers mean "no limit". */
function useQuantity(name: string, value: string | null): string | undefined {
  const format = useFormat();
  const quantity = quantityOf(name);
  return quantity !== undefined && /^\d{1,15}$/.test(value ?? "") ? format[quantity](Number(value)) : undefined;
}

export function SettingValue({ name, value }: Pick<Setting, "name" | "value">): ReactNode {
  const quantity = useQuantity(name, value);
  return (
    <>
      <code title={value ?? ""}>{value}</code>
      {Number(value) >= 1000 && quantity !== undefined && <span className="muted"> ({quantity})</span>}
    </>
  );
}

/** Says which units a setting takes, and how the text is read. */
export function QuantityHint({ name, text }: { readonly name: string; readonly text: string }): ReactNode {
  const t = useText();
  const read = useQuantity(name, settingValue(name, text.trim()));
  const quantity = quantityOf(name);
  return (
    <>
      {read !== undefined && <strong>= {read} · </strong>}
      {quantity !== undefined && `${t.topics.units[quantity]} `}
    </>
  );
}

function EditSetting({
  topic,
  setting,
  onSave,
  onClose,
}: {
  readonly topic: string | undefined;
  readonly setting: Setting;
  readonly onSave: Save;
  readonly onClose: () => void;
}): ReactNode {
  const t = useText();
  const [inherit, setInherit] = useState("");
  const [text, setText] = useState(setting.value ?? "");
  const { name } = setting;
  return (
    <FormDialog
      title={t.topics.editSetting(name)}
      action={t.topics.save}
      onSubmit={() =>
        onSave(
          inherit === "" ? { set: { [name]: settingValue(name, text.trim()) }, unset: [] } : { set: {}, unset: [name] },
        )
      }
      onClose={onClose}
    >
      <Field label={t.topics.value} hint={<QuantityHint name={name} text={text} />}>
        <Input
          type={setting.sensitive ? "password" : "text"}
          className="mono"
          disabled={inherit !== ""}
          value={text}
          onChange={(event) => setText(event.target.value)}
        />
      </Field>
      {isOwn(setting) && <Check label={t.topics.useDefault} value={inherit} onChange={setInherit} />}
      {/retention|cleanup/.test(name) && <Notice tone="warn">{t.topics.retentionWarning}</Notice>}
      {topic !== undefined && /retention|cleanup|compaction/.test(name) && (inherit !== "" || text.trim() !== "") && (
        <Harm topic={topic} setting={name} {...(inherit === "" && { value: settingValue(name, text.trim()) })} />
      )}
    </FormDialog>
  );
}
