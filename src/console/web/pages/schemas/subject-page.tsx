import { useState, type ReactNode } from "react";
import {
  Badge,
  Button,
  Card,
  CopyButton,
  ErrorText,
  Facts,
  Field,
  Link,
  links,
  Loaded,
  Page,
  Select,
  setParams,
  useApi,
  useParam,
} from "../../ui/index.ts";
import { Compatibility } from "./compatibility.tsx";
import { DeleteDialog } from "./delete-dialog.tsx";
import { RegisterDialog } from "./register-dialog.tsx";
import { FORMAT_NAMES, SchemaText } from "./schema-text.tsx";
import { useText } from "./texts.ts";

export function SubjectPage({ subject }: { readonly subject: string }): ReactNode {
  const t = useText();
  const [version] = useParam("version");
  const [compared, setCompared] = useParam("compare");
  const [registering, setRegistering] = useState(false);
  // The version is fixed when the dialog opens, because the latest one may change behind it.
  const [deleting, setDeleting] = useState<{ readonly version?: number }>();
  const query = useApi("GET /subject", { subject, ...(version !== "" && { version: Number(version) }) });
  const other = useApi("GET /subject", { subject, version: Number(compared) }, { enabled: compared !== "" });
  const shown = query.data;
  const options = shown?.versions.toReversed().map((one) => <option key={one}>{one}</option>);
  return (
    <Page
      title={subject}
      crumbs={[{ label: t.title, href: "/schemas" }]}
      status={shown && <Badge tone="info">{FORMAT_NAMES[shown.schemaType]}</Badge>}
      actions={
        <>
          <Button changes disabled={shown === undefined} onClick={() => setDeleting({})}>
            {t.deleteSubject}
          </Button>
          <Button variant="primary" disabled={shown === undefined} onClick={() => setRegistering(true)}>
            {t.newVersion}
          </Button>
        </>
      }
    >
      <Loaded query={query}>
        {(schema) => (
          <>
            <div className="data-bar">
              <Field label={t.version}>
                <Select value={schema.version} onChange={(event) => setParams({ version: event.target.value })}>
                  {options}
                </Select>
              </Field>
              <Field label={t.compare} error={other.error ? <ErrorText error={other.error} /> : undefined}>
                <Select value={compared} onChange={(event) => setCompared(event.target.value)}>
                  <option value="">{t.nothing}</option>
                  {options}
                </Select>
              </Field>
              <Compatibility subject={subject} />
            </div>
            <Card
              flush
              title={
                other.data === undefined
                  ? t.versionTitle(schema.version, schema.id)
                  : t.changes(other.data.version, schema.version)
              }
              actions={
                <>
                  <CopyButton text={schema.schema} />
                  <Button small changes onClick={() => setDeleting({ version: schema.version })}>
                    {t.deleteVersion}
                  </Button>
                </>
              }
            >
              <SchemaText schema={schema} before={other.data} />
            </Card>
            {schema.references.length > 0 && (
              <Card title={t.references}>
                <Facts
                  items={schema.references.map((one) => [
                    one.name,
                    <Link key={one.name} href={links.subject(one.subject, one.version)}>
                      {one.subject} · {t.version} {one.version}
                    </Link>,
                  ])}
                />
              </Card>
            )}
            {deleting && (
              <DeleteDialog
                subject={subject}
                version={deleting.version}
                versionCount={schema.versions.length}
                onClose={() => setDeleting(undefined)}
              />
            )}
            {registering && <RegisterDialog base={schema} onClose={() => setRegistering(false)} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}
