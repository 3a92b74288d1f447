import { useState, type ReactNode } from "react";
import { principalOf } from "../../../../admin/principals.ts";
import { principalSlip, resourceSlip } from "../../../../admin/rules/slips.ts";
import type { AclOperation, AclPattern, ResourceType } from "../../../../kafka/protocol/acls.ts";
import {
  Checkbox,
  Dialog,
  ErrorText,
  Facts,
  Field,
  Input,
  Notice,
  Segmented,
  Select,
  toast,
  useApi,
  type InputOf,
  type OutputOf,
} from "../../ui/index.ts";
import { call } from "../data/forms.tsx";
import { Operations, Permission, Resource, rulesOf, type Rule } from "./acl-rules.tsx";
import { useText } from "./acls-texts.ts";
import { useSlipError } from "./slips.tsx";

export const RESOURCE_TYPES = ["Topic", "Group", "TransactionalId", "Cluster"] as const satisfies ResourceType[];
const MODES = ["producer", "consumer", "operations"] as const;

type Grant = InputOf<"POST /acls">;

interface Form {
  readonly mode: (typeof MODES)[number];
  readonly principal: string;
  readonly host: string;
  readonly names: Readonly<Partial<Record<ResourceType, string>>>;
  readonly isPrefix: boolean;
  readonly type: ResourceType;
  readonly operations: readonly AclOperation[];
  readonly permission: "Allow" | "Deny";
}

function typesOf({ mode, type }: Form): ResourceType[] {
  return mode === "operations" ? [type] : ["Topic", mode === "producer" ? "TransactionalId" : "Group"];
}

function resourcesOf(form: Form): AclPattern[] {
  return typesOf(form).flatMap((resourceType) => {
    const name = resourceType === "Cluster" ? "kafka-cluster" : (form.names[resourceType]?.trim() ?? "");
    const patternType = form.isPrefix && name !== "*" ? "Prefixed" : "Literal";
    return name === "" ? [] : [{ resourceType, name, patternType } as const];
  });
}

/** Undefined until the form is complete. */
function grantOf(form: Form): Grant | undefined {
  const { mode, operations, permission } = form;
  const resources = resourcesOf(form);
  const common = { principal: form.principal.trim(), host: form.host.trim() || "*", resources };
  if (common.principal === "" || resources[0]?.resourceType !== typesOf(form)[0]) return undefined;
  if (mode === "operations")
    return operations.length > 0 ? { ...common, operations: [...operations], permission } : undefined;
  return mode === "consumer" && resources.length < 2 ? undefined : { ...common, roles: [mode] };
}

interface AddProps {
  readonly principal: string;
  readonly supported: OutputOf<"GET /acls">["operations"];
  readonly onClose: () => void;
}

export function AddAcls({ principal, supported, onClose }: AddProps): ReactNode {
  const t = useText();
  const [form, setForm] = useState<Form>({
    mode: "producer",
    principal,
    host: "",
    names: {},
    isPrefix: false,
    type: "Topic",
    operations: [],
    permission: "Allow",
  });
  const change = (changes: Partial<Form>): void => setForm({ ...form, ...changes });
  const typed = form.principal.trim();
  const slipError = useSlipError();
  const principalError = typed === "" ? undefined : slipError(principalSlip(principalOf(typed)));
  const nameErrors = new Map(
    resourcesOf(form).map((one) => [one.resourceType, slipError(resourceSlip(one), "resource")]),
  );
  const hasError = [principalError, ...nameErrors.values()].some((error) => error !== undefined);
  const grant = hasError ? undefined : grantOf(form);
  const named = typesOf(form).filter((type) => type !== "Cluster");
  const run = async (): Promise<void> => {
    if (grant !== undefined) toast(t.added((await call("POST /acls", grant)).acls.length));
  };
  return (
    <Dialog title={t.add} wide onClose={onClose} submit={{ label: t.add, run, disabled: grant === undefined }}>
      <div className="security-fields">
        <Field label={t.principal} hint={t.principalHint} error={principalError}>
          <Input value={form.principal} onChange={(event) => change({ principal: event.target.value })} />
        </Field>
        <Field label={t.host} hint={t.hostHint}>
          <Input placeholder="*" value={form.host} onChange={(event) => change({ host: event.target.value })} />
        </Field>
      </div>
      <div>
        <Segmented
          label={t.access}
          value={form.mode}
          onChange={(mode) => change({ mode })}
          options={MODES.map((value) => ({ value, label: t.modes[value] }))}
        />
      </div>
      <div className="security-fields">
        {form.mode === "operations" && (
          <>
            <Field label={t.permission}>
              <Select
                value={form.permission}
                onChange={(event) => change({ permission: event.target.value as Form["permission"] })}
              >
                <option value="Allow">{t.permissions.Allow}</option>
                <option value="Deny">{t.permissions.Deny}</option>
              </Select>
            </Field>
            <Field label={t.resource}>
              <Select
                value={form.type}
                onChange={(event) => change({ type: event.target.value as ResourceType, operations: [] })}
              >
                {RESOURCE_TYPES.map((type) => (
                  <option key={type} value={type}>
                    {t.types[type]}
                  </option>
                ))}
              </Select>
            </Field>
          </>
        )}
        {named.map((type, at) => (
          <Field
            key={type}
            label={t.types[type]}
            hint={at > 0 && form.mode === "producer" ? t.optional : t.nameHint}
            error={nameErrors.get(type)}
          >
            <Input
              className="mono"
              value={form.names[type] ?? ""}
              onChange={(event) => change({ names: { ...form.names, [type]: event.target.value } })}
            />
          </Field>
        ))}
      </div>
      {named.length > 0 && (
        <Checkbox label={t.isPrefix} value={form.isPrefix} onChange={(isPrefix) => change({ isPrefix })} />
      )}
      {form.mode === "operations" && (
        <OperationChoices
          all={[...supported[form.type], "All"]}
          chosen={form.operations}
          onChange={(operations) => change({ operations })}
        />
      )}
      {grant && <Plan grant={grant} />}
    </Dialog>
  );
}

function Plan({ grant }: { readonly grant: Grant }): ReactNode {
  const t = useText();
  const { data, error } = useApi("GET /acls/plan", grant, { keepPrevious: true });
  if (error !== null)
    return (
      <Notice tone="bad">
        <ErrorText error={error} />
      </Notice>
    );
  return (
    data && (
      <div className="security-plan">
        <strong>{t.willAdd(data.acls.length)}</strong>
        {rulesOf(data.acls).map((rule) => (
          <div key={rule.key} className="row">
            <Permission rule={rule} />
            <Operations rule={rule} />
            <Resource rule={rule} />
          </div>
        ))}
      </div>
    )
  );
}

interface ChoicesProps {
  readonly all: readonly AclOperation[];
  readonly chosen: readonly AclOperation[];
  readonly onChange: (chosen: readonly AclOperation[]) => void;
}

function OperationChoices({ all, chosen, onChange }: ChoicesProps): ReactNode {
  return (
    <fieldset className="security-choices">
      <legend>{useText().operations}</legend>
      {all.map((operation) => (
        <Checkbox
          key={operation}
          label={operation}
          value={chosen.includes(operation)}
          onChange={(on) => onChange(on ? [...chosen, operation] : chosen.filter((one) => one !== operation))}
        />
      ))}
    </fieldset>
  );
}

export function RemoveAcls({ rule, onClose }: { readonly rule: Rule; readonly onClose: () => void }): ReactNode {
  const t = useText();
  const { key: _key, operations, ...common } = rule;
  const [chosen, setChosen] = useState<readonly AclOperation[]>(operations);
  const [allowOpen, setAllowOpen] = useState(false);
  const acls = chosen.map((operation) => ({ ...common, operation }));
  const surveyed = useApi("GET /acls/opening", { acls }, { enabled: acls.length > 0 });
  const opening = surveyed.data?.opening ?? undefined;
  const isReady = !surveyed.isPending && (opening === undefined || allowOpen);
  const run = (): Promise<unknown> => call("DELETE /acls", { acls, allowOpen: allowOpen && opening !== undefined });
  return (
    <Dialog title={t.remove} onClose={onClose} submit={{ label: t.remove, run, danger: true, disabled: !isReady }}>
      {opening === undefined ? (
        <p>{t.removeWarnings[rule.permission]}</p>
      ) : (
        <Notice tone="warn">
          <p>{t.opens[opening.setting]}</p>
          <Checkbox label={t.allowOpen} value={allowOpen} onChange={setAllowOpen} />
        </Notice>
      )}
      <Facts
        items={[
          [t.principal, rule.principal],
          [t.permission, <Permission key="permission" rule={rule} />],
          [t.resource, <Resource key="resource" rule={rule} />],
          [t.host, rule.host === "*" ? t.anyHost : rule.host],
        ]}
      />
      <OperationChoices all={operations} chosen={chosen} onChange={setChosen} />
    </Dialog>
  );
}
