import { useState, type ReactNode } from "react";
import { loginSlip } from "../../../../admin/rules/slips.ts";
import {
  Button,
  Checkbox,
  Code,
  CopyButton,
  Dialog,
  Field,
  Input,
  Notice,
  Segmented,
  toast,
  useApi,
} from "../../ui/index.ts";
import { call, FormDialog } from "../data/forms.tsx";
import { useLockOut, type LockOut } from "./lock-out.tsx";
import { useSlipError } from "./slips.tsx";
import { useText } from "./users-texts.ts";

export interface Login {
  readonly user: string;
  readonly password: string;
}

/** 128 bits in hex, which needs no quoting in JAAS, properties or a shell. */
function newPassword(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

interface PasswordDialogProps {
  /** Without one, the dialog creates a user. */
  readonly user?: string;
  readonly lockOut?: LockOut;
  readonly onGenerated: (login: Login) => void;
  readonly onClose: () => void;
}

export function ChangePasswordDialog(props: PasswordDialogProps & { readonly user: string }): ReactNode {
  return <PasswordDialog {...props} lockOut={useLockOut(props.user)} />;
}

export function PasswordDialog({ user, lockOut, onGenerated, onClose }: PasswordDialogProps): ReactNode {
  const t = useText();
  const [source, setSource] = useState<"generated" | "typed">("generated");
  const [typedName, setTypedName] = useState("");
  const [isMeant, setMeant] = useState(false);
  const [hasOuterBlank, setOuterBlank] = useState(false);
  const name = user ?? typedName.trim();
  const nameError = useSlipError()(user === undefined && name !== "" ? loginSlip(name) : undefined);
  const superUsers = useApi("GET /super-users", {});
  const becomesSuperUser = user === undefined && superUsers.data?.users?.includes(name) === true;
  const save = async (field: (name: string) => string): Promise<void> => {
    if (field("password") !== field("repeated")) throw new Error(t.mismatch);
    const login = {
      user: name,
      password: source === "typed" ? field("password") : newPassword(),
    };
    await call(user === undefined ? "POST /users" : "PUT /users/password", login);
    if (source === "generated") onGenerated(login);
    else toast(t.saved(login.user));
  };
  return (
    <FormDialog
      title={user === undefined ? t.create : t.changeOf(user)}
      action={user === undefined ? t.create : t.change}
      danger={user !== undefined}
      disabled={
        nameError !== undefined || superUsers.isPending || (becomesSuperUser && !isMeant) || lockOut?.isBlocked === true
      }
      onSubmit={save}
      onClose={onClose}
    >
      {user === undefined ? (
        <Field label={t.name} error={nameError}>
          <Input required maxLength={1024} value={typedName} onChange={(event) => setTypedName(event.target.value)} />
        </Field>
      ) : (
        <p>{t.changeWarning}</p>
      )}
      {lockOut?.notice}
      {becomesSuperUser && (
        <Notice tone="warn">
          <p>{t.superUserWarning(name)}</p>
          <Checkbox label={t.createSuperUser} value={isMeant} onChange={setMeant} />
        </Notice>
      )}
      <div>
        <Segmented
          label={t.source}
          value={source}
          onChange={setSource}
          options={[
            { value: "generated", label: t.generate },
            { value: "typed", label: t.type },
          ]}
        />
      </div>
      {source === "generated" ? (
        <p className="muted">{t.generateHint}</p>
      ) : (
        <div className="security-fields">
          <Field
            label={t.password}
            hint={hasOuterBlank ? <strong className="text-warn">{t.outerBlank}</strong> : undefined}
          >
            <Input
              name="password"
              type="password"
              autoComplete="new-password"
              required
              maxLength={1024}
              onChange={({ target }) => setOuterBlank(target.value !== target.value.trim())}
            />
          </Field>
          <Field label={t.repeat}>
            <Input name="repeated" type="password" autoComplete="new-password" required maxLength={1024} />
          </Field>
        </div>
      )}
    </FormDialog>
  );
}

export function ShownOnce({ user, password, onClose }: Login & { readonly onClose: () => void }): ReactNode {
  const t = useText();
  return (
    <Dialog title={t.passwordOf(user)} onClose={onClose}>
      <Notice tone="warn">{t.shownOnce}</Notice>
      <div className="security-secret">
        <Code>{password}</Code>
        <CopyButton text={password} />
      </div>
      <div className="security-done">
        <Button variant="primary" onClick={onClose}>
          {t.done}
        </Button>
      </div>
    </Dialog>
  );
}
