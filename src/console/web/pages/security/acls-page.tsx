import { Plus, ShieldCheck, ShieldOff, Trash2 } from "lucide-react";
import { useMemo, useState, type ReactNode } from "react";
import { principalOf } from "../../../../admin/principals.ts";
import { aclSlip, principalSlip } from "../../../../admin/rules/slips.ts";
import { ANY_PRINCIPAL } from "../../../../kafka/protocol/acls.ts";
import { someOf } from "../../../../lib/text/wording.ts";
import {
  Button,
  Card,
  Code,
  Empty,
  Field,
  Input,
  Loaded,
  Notice,
  Page,
  SearchInput,
  Select,
  setParams,
  Table,
  useApi,
  useParam,
  type Column,
} from "../../ui/index.ts";
import { includes } from "../data/parts.tsx";
import { AddAcls, RemoveAcls, RESOURCE_TYPES } from "./acl-dialogs.tsx";
import { Operations, Permission, Resource, rulesOf, type Rule } from "./acl-rules.tsx";
import { useText } from "./acls-texts.ts";
import { SlipBadge } from "./slips.tsx";

const AUTHORIZER = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer";

function textOf({ principal, name, host, permission, operations }: Rule): string {
  return [principal, name, host, permission, ...operations].join("\n");
}

function meantPrincipal(typed: string): string {
  return principalSlip(principalOf(typed))?.meant || principalOf(typed);
}

export function AclsPage(): ReactNode {
  const t = useText();
  const [search, setSearch] = useParam("q");
  const [principal, setPrincipal] = useParam("principal");
  const [type] = useParam("type");
  const [name, setName] = useParam("name");
  const [adding, setAdding] = useState(false);
  const [removing, setRemoving] = useState<Rule>();
  const resourceType = RESOURCE_TYPES.find((known) => known === type);
  const filter = { resourceType, name: name.trim() || undefined };
  const list = useApi("GET /acls", filter, { refreshMs: 10_000, keepPrevious: true });
  const { data } = list;
  const rules = useMemo(() => rulesOf(data?.acls ?? []), [data]);
  const typed = principal.trim();
  const shown = useMemo(() => {
    const principals = new Set([principalOf(typed), meantPrincipal(typed), ANY_PRINCIPAL]);
    return rules.filter((rule) => (typed === "" || principals.has(rule.principal)) && includes(textOf(rule), search));
  }, [rules, search, typed]);
  const isFiltered = search + principal + type + name !== "";
  const columns: Column<Rule>[] = [
    {
      id: "principal",
      header: t.principal,
      sort: (rule) => rule.principal,
      cell: (rule) => (
        <>
          <strong title={rule.principal}>{rule.principal}</strong>{" "}
          <SlipBadge slip={rule.operations.map((operation) => aclSlip({ ...rule, operation })).find(Boolean)} />
        </>
      ),
    },
    {
      id: "permission",
      header: t.permission,
      sort: (rule) => rule.permission,
      cell: (rule) => <Permission rule={rule} />,
    },
    { id: "operations", header: t.operations, cell: (rule) => <Operations rule={rule} /> },
    {
      id: "resource",
      header: t.resource,
      sort: (rule) => `${rule.resourceType} ${rule.name}`,
      cell: (rule) => <Resource rule={rule} />,
    },
    {
      id: "host",
      header: t.host,
      sort: ({ host }) => host,
      cell: ({ host }) => (
        <span className={host === "*" ? "muted" : "mono"} title={host}>
          {host === "*" ? t.anyHost : host}
        </span>
      ),
    },
    {
      id: "actions",
      header: <span className="sr-only">{t.actions}</span>,
      align: "right",
      cell: (rule) => (
        <Button variant="ghost" small changes icon={Trash2} label={t.remove} onClick={() => setRemoving(rule)} />
      ),
    },
  ];
  if (data?.hasAuthorizer === false)
    return (
      <Page title={t.title}>
        <Card>
          <Empty icon={ShieldOff} title={t.noAuthorizer} action={<Code>{AUTHORIZER}</Code>}>
            {t.noAuthorizerHint}
          </Empty>
        </Card>
      </Page>
    );
  return (
    <Page
      title={t.title}
      description={data && t.summary(shown.reduce((sum, rule) => sum + rule.operations.length, 0))}
      actions={
        <Button variant="primary" icon={Plus} changes disabled={data === undefined} onClick={() => setAdding(true)}>
          {t.add}
        </Button>
      }
    >
      <div className="toolbar">
        <SearchInput label={t.search} value={search} onChange={setSearch} />
        <Field label={t.principal}>
          <Input
            className="security-filter"
            placeholder={t.any}
            value={principal}
            onChange={(event) => setPrincipal(event.target.value)}
          />
        </Field>
        <Field label={t.appliesTo}>
          <Select
            value={resourceType ?? ""}
            onChange={(event) => setParams({ type: event.target.value || undefined, name: undefined })}
          >
            <option value="">{t.anyResource}</option>
            {RESOURCE_TYPES.map((one) => (
              <option key={one} value={one}>
                {t.types[one]}
              </option>
            ))}
          </Select>
        </Field>
        {type !== "Cluster" && (
          <Field label={t.name}>
            <Input
              className="security-filter"
              placeholder={t.any}
              value={name}
              onChange={(event) => setName(event.target.value)}
            />
          </Field>
        )}
      </div>
      {typed !== "" && <p className="muted">{t.principalApplies(meantPrincipal(typed))}</p>}
      {name !== "" && <p className="muted">{t.appliesHint(name)}</p>}
      {data && data.newer.length > 0 && <Notice tone="info">{t.newer(someOf(data.newer))}</Notice>}
      <Card flush>
        <Loaded query={list}>
          {() => (
            <Table
              label={t.title}
              rows={shown}
              columns={columns}
              rowKey={({ key }) => key}
              sortParam="sort"
              empty={
                <Empty icon={ShieldCheck} title={isFiltered ? t.noMatch : t.none}>
                  {t.noneHint}
                </Empty>
              }
            />
          )}
        </Loaded>
      </Card>
      {adding && data && <AddAcls principal={principal} supported={data.operations} onClose={() => setAdding(false)} />}
      {removing && <RemoveAcls rule={removing} onClose={() => setRemoving(undefined)} />}
    </Page>
  );
}
