import { KeyRound, Plus, Trash2 } from "lucide-react";
import { useMemo, useState, type ReactNode } from "react";
import { ANY_PRINCIPAL } from "../../../../kafka/protocol/acls.ts";
import {
  Badge,
  Button,
  Card,
  Confirm,
  Empty,
  Link,
  links,
  Loaded,
  Page,
  SearchInput,
  Table,
  useApi,
  useParam,
} from "../../ui/index.ts";
import { call } from "../data/forms.tsx";
import { includes } from "../data/parts.tsx";
import { useLockOut } from "./lock-out.tsx";
import { ChangePasswordDialog, PasswordDialog, ShownOnce, type Login } from "./password-dialog.tsx";
import { useText } from "./users-texts.ts";

type Open = { readonly kind: "create" } | { readonly kind: "password" | "delete"; readonly user: string };

function counts(names: readonly unknown[]): Map<unknown, number> {
  const found = new Map<unknown, number>();
  for (const name of names) found.set(name, (found.get(name) ?? 0) + 1);
  return found;
}

export function UsersPage(): ReactNode {
  const t = useText();
  const [search, setSearch] = useParam("q");
  const [open, setOpen] = useState<Open>();
  const [generated, setGenerated] = useState<Login>();
  const list = useApi("GET /users", {}, { refreshMs: 3000 });
  const acls = useApi("GET /acls", {}).data;
  const superUsers = useApi("GET /super-users", {}).data?.users;
  const quotas = useApi("GET /quotas", {}).data;
  const aclCounts = useMemo(
    () => (acls?.hasAuthorizer === true ? counts(acls.acls.map((acl) => acl.principal)) : undefined),
    [acls],
  );
  const quotaCounts = useMemo(
    () => quotas && counts(quotas.quotas.flatMap(({ entity, values }) => Object.keys(values).map(() => entity.user))),
    [quotas],
  );
  const all = list.data?.users;
  const shown = useMemo(() => all?.filter(({ user }) => includes(user, search)) ?? [], [all, search]);
  const close = (): void => setOpen(undefined);
  const accessOf = (user: string): ReactNode => {
    if (aclCounts === undefined) return "–";
    if (superUsers?.includes(user) === true) return <Badge tone="warn">{t.superUser}</Badge>;
    const principal = `User:${user}`;
    const count = (aclCounts.get(principal) ?? 0) + (aclCounts.get(ANY_PRINCIPAL) ?? 0);
    return <Link href={links.acls({ principal })}>{t.aclCount(count)}</Link>;
  };
  return (
    <Page
      title={t.title}
      description={t.description}
      actions={
        <Button variant="primary" icon={Plus} changes onClick={() => setOpen({ kind: "create" })}>
          {t.create}
        </Button>
      }
    >
      <div className="toolbar">
        <SearchInput label={t.search} value={search} onChange={setSearch} />
      </div>
      {aclCounts !== undefined && superUsers === null && <p className="muted">{t.superUsersUnknown}</p>}
      <Card flush>
        <Loaded query={list}>
          {({ users }) => (
            <Table
              label={t.title}
              rows={shown}
              rowKey={({ user }) => user}
              sortParam="sort"
              defaultSort="user"
              empty={
                users.length > 0 ? (
                  <Empty title={t.noMatch} />
                ) : (
                  <Empty icon={KeyRound} title={t.none}>
                    {t.noneHint}
                  </Empty>
                )
              }
              columns={[
                {
                  id: "user",
                  header: t.user,
                  sort: ({ user }) => user,
                  cell: ({ user }) => <strong title={user}>{user}</strong>,
                },
                {
                  id: "mechanisms",
                  header: t.mechanisms,
                  cell: ({ credentials, error }) => (
                    <span className="row">
                      {error !== undefined && <Badge tone="bad">{error}</Badge>}
                      {credentials.map(({ mechanism, iterations }) => (
                        <Badge key={mechanism} title={t.iterations(iterations)}>
                          {mechanism}
                        </Badge>
                      ))}
                    </span>
                  ),
                },
                {
                  id: "acls",
                  header: t.acls,
                  cell: ({ user }) => accessOf(user),
                },
                {
                  id: "quotas",
                  header: t.quotas,
                  cell: ({ user }) =>
                    quotaCounts ? (
                      <Link href={links.quotas(user)}>
                        {t.quotaCount((quotaCounts.get(user) ?? 0) + (quotaCounts.get(null) ?? 0))}
                      </Link>
                    ) : (
                      "–"
                    ),
                },
                {
                  id: "actions",
                  header: <span className="sr-only">{t.actions}</span>,
                  align: "right",
                  cell: ({ user }) => (
                    <span className="row">
                      <Button
                        variant="ghost"
                        small
                        changes
                        icon={KeyRound}
                        label={t.changeOf(user)}
                        onClick={() => setOpen({ kind: "password", user })}
                      />
                      <Button
                        variant="ghost"
                        small
                        changes
                        icon={Trash2}
                        label={t.deleteOf(user)}
                        onClick={() => setOpen({ kind: "delete", user })}
                      />
                    </span>
                  ),
                },
              ]}
            />
          )}
        </Loaded>
      </Card>
      {open?.kind === "create" && <PasswordDialog onGenerated={setGenerated} onClose={close} />}
      {open?.kind === "password" && (
        <ChangePasswordDialog user={open.user} onGenerated={setGenerated} onClose={close} />
      )}
      {open?.kind === "delete" && <DeleteDialog user={open.user} onClose={close} />}
      {open === undefined && generated && <ShownOnce {...generated} onClose={() => setGenerated(undefined)} />}
    </Page>
  );
}

function DeleteDialog({ user, onClose }: { readonly user: string; readonly onClose: () => void }): ReactNode {
  const t = useText();
  const { notice, isBlocked } = useLockOut(user);
  return (
    <Confirm
      title={t.deleteOf(user)}
      action={t.delete}
      typed={user}
      disabled={isBlocked}
      run={() => call("DELETE /users", { user })}
      onClose={onClose}
    >
      <div className="stack">
        <p>{t.deleteWarning}</p>
        {notice}
      </div>
    </Confirm>
  );
}
