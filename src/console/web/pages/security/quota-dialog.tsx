import { Fragment, useState, type ReactNode } from "react";
import { quotaSlip } from "../../../../admin/rules/slips.ts";
import type { EntityPart, Quota, QuotaEntity, QuotaKey } from "../../../../kafka/protocol/quotas.ts";
import { Badge, Checkbox, Field, Input, Segmented, useFormat } from "../../ui/index.ts";
import { enteredBytes } from "../../ui/quantities.ts";
import { call, FormDialog } from "../data/forms.tsx";
import { useText } from "./quotas-texts.ts";
import { SlipBadge, useSlipError } from "./slips.tsx";

export const CLIENT_KEYS: readonly QuotaKey[] = [
  "producer_byte_rate",
  "consumer_byte_rate",
  "request_percentage",
  "controller_mutation_rate",
];
export const IP_KEY: QuotaKey = "connection_creation_rate";

const PARTS = { user: ["user"], clientId: ["clientId"], both: ["user", "clientId"], ip: ["ip"] } as const;
type Kind = keyof typeof PARTS;

export function EntityName({ entity }: { readonly entity: QuotaEntity }): ReactNode {
  const t = useText();
  return (
    <span className="row">
      {(Object.entries(entity) as [EntityPart, string | null][]).map(([part, name]) => (
        <Fragment key={part}>
          <span className="muted">{t.parts[part]}</span>
          {name === null ? (
            <Badge tone="info">{t.default}</Badge>
          ) : (
            <strong className="truncate" title={name}>
              {name}
            </strong>
          )}
        </Fragment>
      ))}
      <SlipBadge slip={quotaSlip(entity)} />
    </span>
  );
}

/** Null removes the quota, and NaN is invalid. */
function quotaValue(key: QuotaKey, text = ""): number | null {
  if (text.trim() === "") return null;
  if (Number.isFinite(Number(text))) return Number(text);
  return key.endsWith("byte_rate") ? (enteredBytes(text) ?? NaN) : NaN;
}

interface QuotaDialogProps {
  /** Without one, the dialog asks for the entity. */
  readonly quota?: Quota;
  readonly user?: string;
  readonly onClose: () => void;
}

export function QuotaDialog({ quota, user = "", onClose }: QuotaDialogProps): ReactNode {
  const [t, format] = [useText(), useFormat()];
  const [kind, setKind] = useState<Kind>("user");
  const [names, setNames] = useState<Record<EntityPart, string | null>>({ user, clientId: "", ip: "" });
  const [texts, setTexts] = useState<Record<string, string>>(() =>
    Object.fromEntries(Object.entries(quota?.values ?? {}).map(([key, value]) => [key, String(value)])),
  );
  const entity: QuotaEntity =
    quota?.entity ?? Object.fromEntries(PARTS[kind].map((part) => [part, names[part]?.trim() ?? null]));
  const keys = entity.ip === undefined ? CLIENT_KEYS : [IP_KEY];
  const slipError = useSlipError();
  const errorOf = (part: EntityPart): string | undefined =>
    entity[part] === "" ? undefined : slipError(quotaSlip({ [part]: entity[part] }));
  const hasError = quota === undefined && PARTS[kind].some((part) => errorOf(part) !== undefined);
  // Only what was changed is sent, so that the entity's other quotas stay whoever set them.
  const changes = keys
    .map((key) => [key, quotaValue(key, texts[key])] as const)
    .filter(([key, value]) => value !== (quota?.values[key] ?? null));
  return (
    <FormDialog
      title={quota ? t.edit : t.set}
      action={t.save}
      disabled={hasError || changes.length === 0 || changes.some(([, value]) => Number.isNaN(value))}
      onSubmit={() => call("PATCH /quotas", { entity, values: Object.fromEntries(changes) })}
      onClose={onClose}
    >
      {quota ? (
        <EntityName entity={entity} />
      ) : (
        <>
          <div>
            <Segmented
              label={t.entity}
              value={kind}
              onChange={setKind}
              options={(Object.keys(PARTS) as Kind[]).map((value) => ({ value, label: t.parts[value] }))}
            />
          </div>
          <div className="security-fields">
            {PARTS[kind].map((part) => (
              <div key={part}>
                <Field label={t.parts[part]} hint={part === "ip" ? t.ipHint : undefined} error={errorOf(part)}>
                  <Input
                    required
                    disabled={names[part] === null}
                    value={names[part] ?? ""}
                    onChange={(event) => setNames({ ...names, [part]: event.target.value })}
                  />
                </Field>
                <Checkbox
                  label={t.isDefault}
                  value={names[part] === null}
                  onChange={(on) => setNames({ ...names, [part]: on ? null : "" })}
                />
              </div>
            ))}
          </div>
        </>
      )}
      <div className="security-fields">
        {keys.map((key) => (
          <Field
            key={key}
            label={t.keys[key]}
            error={Number.isNaN(quotaValue(key, texts[key])) ? t.badRate : undefined}
            hint={
              key.endsWith("byte_rate") && texts[key]
                ? t.perSecond(format.bytes(quotaValue(key, texts[key])))
                : t.units[key]
            }
          >
            <Input
              type={key.endsWith("byte_rate") ? "text" : "number"}
              min={0}
              step="any"
              placeholder={t.notSet}
              value={texts[key] ?? ""}
              onChange={(event) => setTexts({ ...texts, [key]: event.target.value })}
            />
          </Field>
        ))}
      </div>
    </FormDialog>
  );
}
