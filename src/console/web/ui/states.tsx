import type { UseQueryResult } from "@tanstack/react-query";
import { CircleAlert, CircleCheck, Inbox, Info, Lock, RotateCw, TriangleAlert, type LucideIcon } from "lucide-react";
import { useTransition, type ReactNode } from "react";
import { CHINESE_ERRORS, TRANSLATED_BY_SERVER } from "../../chinese/errors.ts";
import { useBlocksForm } from "./blockers.ts";
import { ApiError, NOT_STARTED, OFFLINE } from "./client.ts";
import { Button } from "./controls.tsx";
import { useCommonText } from "./messages.ts";
import { language } from "./preferences.ts";
import { useIsLate, useSession } from "./queries.ts";

interface EmptyProps {
  readonly icon?: LucideIcon;
  readonly title: string;
  readonly action?: ReactNode;
  readonly children?: ReactNode;
}

export function Empty({ icon: Icon = Inbox, title, action, children }: EmptyProps): ReactNode {
  return (
    <div className="state">
      <span className="state-icon">
        <Icon />
      </span>
      <p className="state-title">{title}</p>
      {children !== undefined && <div className="state-text">{children}</div>}
      {action}
    </div>
  );
}

/** For an empty listing: brokers leave out what the user may not describe, and do not say so. */
export function MayBeHidden(): ReactNode {
  const t = useCommonText();
  return useSession().isSecured && <p>{t.mayBeHidden}</p>;
}

interface LoadingProps {
  readonly rows?: number;
  readonly label?: string;
  /** False if the form around it need not wait for what loads. */
  readonly blocksForm?: boolean;
}

export function Loading({ rows = 4, label, blocksForm = true }: LoadingProps): ReactNode {
  const t = useCommonText();
  useBlocksForm(blocksForm);
  return (
    <div className="loading" role="status" aria-label={label ?? t.loading}>
      {label !== undefined && <p className="muted">{label}</p>}
      {Array.from({ length: rows }, (_, at) => (
        <span key={at} />
      ))}
    </div>
  );
}

function isDenied(error: Error): boolean {
  return error instanceof ApiError && error.code.endsWith("AUTHORIZATION_FAILED");
}

export function ErrorText({ error }: { readonly error: Error }): ReactNode {
  const t = useCommonText();
  if (!(error instanceof ApiError)) return error.message;
  if (error.code === NOT_STARTED) return t.notStarted;
  return (
    <>
      {error.mayBeDone && <strong>{t.mayBeDone} </strong>}
      {error.code === OFFLINE ? t.offline : <ServerMessage error={error} />}
    </>
  );
}

function ServerMessage({ error }: { readonly error: ApiError }): ReactNode {
  const { code, message } = error;
  if (language.use() === "en" || code === TRANSLATED_BY_SERVER)
    return isDenied(error) ? `The console's user lacks an ACL for this (${message}).` : message;
  return (
    <>
      {CHINESE_ERRORS.get(code) ?? `请求失败（${code}）。`}
      <span lang="en" className="error-original">
        {message}
      </span>
    </>
  );
}

export function ErrorState({ error, retry }: { readonly error: Error; readonly retry?: () => unknown }): ReactNode {
  const t = useCommonText();
  const [isRetrying, startRetry] = useTransition();
  useBlocksForm(true);
  return (
    <div role="alert" className="state-error">
      <Empty
        icon={isDenied(error) ? Lock : CircleAlert}
        title={isDenied(error) ? t.denied : t.failed}
        action={
          retry && (
            <Button icon={RotateCw} busy={isRetrying} onClick={() => startRetry(async () => void (await retry()))}>
              {t.retry}
            </Button>
          )
        }
      >
        <ErrorText error={error} />
      </Empty>
    </div>
  );
}

const NOTICE_ICONS = { info: Info, good: CircleCheck, warn: TriangleAlert, bad: CircleAlert };

export function Notice({
  tone = "info",
  children,
}: {
  readonly tone?: keyof typeof NOTICE_ICONS;
  readonly children: ReactNode;
}): ReactNode {
  const Icon = NOTICE_ICONS[tone];
  useBlocksForm(tone === "bad");
  return (
    <div className={`notice tone-${tone}`} role={tone === "bad" ? "alert" : undefined}>
      <Icon />
      <div>{children}</div>
    </div>
  );
}

/** Shows a query's loading state, its error or its data. Data stays in view when a refresh fails. */
export function Loaded<T>({
  query,
  children,
}: {
  readonly query: UseQueryResult<T>;
  readonly children: (data: T) => ReactNode;
}): ReactNode {
  const t = useCommonText();
  const { data, error } = query;
  const isLate = useIsLate(query);
  useBlocksForm(error !== null);
  if (data === undefined)
    return error === null ? <Loading /> : <ErrorState error={error} retry={() => query.refetch()} />;
  return (
    <>
      {(error !== null || isLate) && (
        <Notice tone="warn">
          {t.stale} {error === null ? t.late : <ErrorText error={error} />}
        </Notice>
      )}
      {children(data)}
    </>
  );
}
