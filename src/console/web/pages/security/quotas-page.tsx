import { Gauge, Pencil, Plus, Trash2 } from "lucide-react";
import { useMemo, useState, type ReactNode } from "react";
import type { Quota, QuotaKey } from "../../../../kafka/protocol/quotas.ts";
import {
  Badge,
  Button,
  Card,
  Confirm,
  Empty,
  Field,
  Input,
  Loaded,
  Page,
  SearchInput,
  Table,
  useApi,
  useFormat,
  useParam,
  type Column,
} from "../../ui/index.ts";
import { call } from "../data/forms.tsx";
import { includes } from "../data/parts.tsx";
import { CLIENT_KEYS, EntityName, IP_KEY, QuotaDialog } from "./quota-dialog.tsx";
import { useText } from "./quotas-texts.ts";

type Open = { readonly kind: "new" } | { readonly kind: "edit" | "remove"; readonly quota: Quota };

function Limit({ of, value }: { readonly of: QuotaKey; readonly value: number | undefined }): ReactNode {
  const [t, format] = [useText(), useFormat()];
  if (value === undefined) return <span className="muted">–</span>;
  if (value === 0) return <Badge tone="bad">{t.blocked}</Badge>;
  if (of === "request_percentage") return `${value}%`;
  return (
    <span title={String(value)}>{t.perSecond(of.endsWith("byte_rate") ? format.bytes(value) : String(value))}</span>
  );
}

export function QuotasPage(): ReactNode {
  const t = useText();
  const [search, setSearch] = useParam("q");
  const [user, setUser] = useParam("user");
  const [open, setOpen] = useState<Open>();
  const list = useApi("GET /quotas", {}, { refreshMs: 3000 });
  const all = list.data?.quotas;
  const shown = useMemo(
    () =>
      all?.filter(
        ({ entity }) =>
          (user === "" || (entity.user ?? user) === user) && includes(Object.values(entity).join("\n"), search),
      ) ?? [],
    [all, user, search],
  );
  const close = (): void => setOpen(undefined);
  const columns: Column<Quota>[] = [
    {
      id: "entity",
      header: t.entity,
      cell: ({ entity }) => <EntityName entity={entity} />,
    },
    ...[...CLIENT_KEYS, IP_KEY].map((key): Column<Quota> => ({
      id: key,
      header: t.keys[key],
      align: "right",
      sort: ({ values }) => values[key],
      cell: ({ values }) => <Limit of={key} value={values[key]} />,
    })),
    {
      id: "actions",
      header: <span className="sr-only">{t.actions}</span>,
      align: "right",
      cell: (quota) => (
        <span className="row">
          <Button
            variant="ghost"
            small
            changes
            icon={Pencil}
            label={t.edit}
            onClick={() => setOpen({ kind: "edit", quota })}
          />
          <Button
            variant="ghost"
            small
            changes
            icon={Trash2}
            label={t.remove}
            onClick={() => setOpen({ kind: "remove", quota })}
          />
        </span>
      ),
    },
  ];
  return (
    <Page
      title={t.title}
      description={t.description}
      actions={
        <Button variant="primary" icon={Plus} changes onClick={() => setOpen({ kind: "new" })}>
          {t.set}
        </Button>
      }
    >
      <div className="toolbar">
        <SearchInput label={t.search} value={search} onChange={setSearch} />
        <Field label={t.parts.user}>
          <Input
            className="security-filter"
            placeholder={t.any}
            value={user}
            onChange={(event) => setUser(event.target.value)}
          />
        </Field>
      </div>
      {user !== "" && <p className="muted">{t.userApplies(user)}</p>}
      <Card flush>
        <Loaded query={list}>
          {({ quotas }) => (
            <Table
              label={t.title}
              rows={shown}
              columns={columns}
              rowKey={({ entity }) => JSON.stringify(entity)}
              sortParam="sort"
              empty={
                quotas.length > 0 ? (
                  <Empty title={t.noMatch} />
                ) : (
                  <Empty icon={Gauge} title={t.none}>
                    {t.noneHint}
                  </Empty>
                )
              }
            />
          )}
        </Loaded>
      </Card>
      {open?.kind === "new" && <QuotaDialog user={user} onClose={close} />}
      {open?.kind === "edit" && <QuotaDialog quota={open.quota} onClose={close} />}
      {open?.kind === "remove" && (
        <Confirm
          title={t.remove}
          action={t.remove}
          run={() => call("DELETE /quotas", { entity: open.quota.entity })}
          onClose={close}
        >
          <div className="stack">
            <EntityName entity={open.quota.entity} />
            <p>{t.removeWarning}</p>
          </div>
        </Confirm>
      )}
    </Page>
  );
}
