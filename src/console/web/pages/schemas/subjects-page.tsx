import { useState, type ReactNode } from "react";
import {
  Button,
  Card,
  Empty,
  Link,
  links,
  Loaded,
  navigate,
  Page,
  SearchInput,
  Table,
  useApi,
  useParam,
} from "../../ui/index.ts";
import { includes } from "../data/parts.tsx";
import { Compatibility } from "./compatibility.tsx";
import { RegisterDialog } from "./register-dialog.tsx";
import { FORMAT_NAMES } from "./schema-text.tsx";
import { useText } from "./texts.ts";

/** Only the rows in view are rendered, so only their subjects are looked up. */
function Latest({ subject, part }: { readonly subject: string; readonly part: "format" | "version" }): ReactNode {
  const { data, error } = useApi("GET /subject", { subject });
  if (data === undefined) return <span className="muted">{error === null ? "…" : "–"}</span>;
  return part === "format" ? FORMAT_NAMES[data.schemaType] : data.version;
}

export function SubjectsPage(): ReactNode {
  const t = useText();
  const [search, setSearch] = useParam("q");
  const [registering, setRegistering] = useState(false);
  const list = useApi("GET /subjects", {}, { refreshMs: 5000 });
  return (
    <Page
      title={t.title}
      description={list.data && t.summary(list.data.subjects.length)}
      actions={
        <Button variant="primary" changes onClick={() => setRegistering(true)}>
          {t.registerSchema}
        </Button>
      }
    >
      <div className="data-bar">
        <SearchInput label={t.search} value={search} onChange={setSearch} />
        {list.isSuccess && <Compatibility />}
      </div>
      <Card flush>
        <Loaded query={list}>
          {({ subjects }) => (
            <Table
              label={t.title}
              rows={subjects.filter((subject) => includes(subject, search))}
              rowKey={(subject) => subject}
              onOpen={(subject) => navigate(links.subject(subject))}
              empty={subjects.length === 0 ? <Empty title={t.none}>{t.noneHint}</Empty> : <Empty title={t.noMatch} />}
              columns={[
                {
                  id: "subject",
                  header: t.subject,
                  cell: (subject) => <Link href={links.subject(subject)}>{subject}</Link>,
                },
                {
                  id: "format",
                  header: t.format,
                  cell: (subject) => <Latest subject={subject} part="format" />,
                },
                {
                  id: "version",
                  header: t.version,
                  align: "right",
                  cell: (subject) => <Latest subject={subject} part="version" />,
                },
              ]}
            />
          )}
        </Loaded>
      </Card>
      {registering && <RegisterDialog onClose={() => setRegistering(false)} />}
    </Page>
  );
}
