import { Braces } from "lucide-react";
import type { ReactNode } from "react";
import { Card, Empty, Page, useParam, useSession, type PageEntry } from "../../ui/index.ts";
import { SubjectPage } from "./subject-page.tsx";
import { SubjectsPage } from "./subjects-page.tsx";
import { useText } from "./texts.ts";
import "./schemas.css";

function Schemas(): ReactNode {
  const t = useText();
  const [subject] = useParam("subject");
  if (useSession().hasRegistry)
    return subject === "" ? <SubjectsPage /> : <SubjectPage key={subject} subject={subject} />;
  return (
    <Page title={t.title}>
      <Card>
        <Empty icon={Braces} title={t.noRegistry}>
          {t.noRegistryHint}
        </Empty>
      </Card>
    </Page>
  );
}

export const schemaPages: readonly PageEntry[] = [
  { path: "/schemas", component: Schemas, nav: { name: "schemas", icon: Braces, order: 3.5, key: "s" } },
];
