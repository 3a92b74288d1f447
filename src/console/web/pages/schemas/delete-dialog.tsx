import { useState, type ReactNode } from "react";
import { api, Checkbox, Confirm, links, navigate, Notice, toast } from "../../ui/index.ts";
import { queryClient } from "../../ui/queries.ts";
import { useText } from "./texts.ts";

interface DeleteProps {
  readonly subject: string;
  /** Undefined deletes the whole subject. */
  readonly version: number | undefined;
  readonly versionCount: number;
  readonly onClose: () => void;
}

export function DeleteDialog({ subject, version, versionCount, onClose }: DeleteProps): ReactNode {
  const t = useText();
  const [permanent, setPermanent] = useState(false);
  const removesSubject = version === undefined || versionCount === 1;
  const needsName = removesSubject || permanent;
  const run = async (): Promise<void> => {
    if (version === undefined) await api("DELETE /subject", { subject, permanent });
    else await api("DELETE /subject/versions/:version", { subject, version, permanent });
    toast(version === undefined ? t.deletedSubject(subject) : t.deletedVersion(version));
    // The reset below removes the dialog for a moment, and it would come back with the page.
    onClose();
    navigate(removesSubject ? "/schemas" : links.subject(subject), { replace: true });
    // Merely invalidated, the cache would go on showing the deleted version.
    void queryClient.resetQueries({ queryKey: ["GET /subject", { subject }] });
  };
  return (
    <Confirm
      title={version === undefined ? t.askDeleteSubject(subject) : t.askDeleteVersion(subject, version)}
      action={version === undefined ? t.deleteSubject : t.deleteVersion}
      {...(needsName && { typed: subject })}
      run={run}
      onClose={onClose}
    >
      <div className="stack">
        <p>{removesSubject ? t.subjectGoes : t.versionGoes}</p>
        <Checkbox label={t.permanent} value={permanent} onChange={setPermanent} />
        {permanent ? <Notice tone="warn">{t.permanentHint}</Notice> : <Notice>{t.softHint}</Notice>}
      </div>
    </Confirm>
  );
}
