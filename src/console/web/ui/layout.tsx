import { Fragment, useEffect, type CSSProperties, type ReactNode } from "react";
import { Link } from "wouter";
import { classes } from "./controls.tsx";
import { useCommonText } from "./messages.ts";

export type Tone = "neutral" | "good" | "warn" | "bad" | "info" | "accent";

interface PageProps {
  readonly title: string;
  readonly description?: ReactNode;
  /** The pages above this one. */
  readonly crumbs?: readonly { readonly label: string; readonly href: string }[];
  /** Badges beside the title. */
  readonly status?: ReactNode;
  readonly actions?: ReactNode;
  readonly children?: ReactNode;
}

export function Page({ title, description, crumbs, status, actions, children }: PageProps): ReactNode {
  const t = useCommonText();
  useEffect(() => {
    document.title = `${title} · Odradek`;
  }, [title]);
  return (
    <div className="page">
      <header className="page-header">
        <div className="page-heading">
          {crumbs && (
            <nav className="crumbs" aria-label={t.breadcrumbs}>
              {crumbs.map(({ label, href }) => (
                <Link key={href} href={href}>
                  {label}
                </Link>
              ))}
            </nav>
          )}
          <div className="row">
            <h1>{title}</h1>
            {status}
          </div>
          {description !== undefined && <p className="muted">{description}</p>}
        </div>
        {actions !== undefined && <div className="row">{actions}</div>}
      </header>
      {children}
    </div>
  );
}

interface CardProps {
  readonly title?: ReactNode;
  readonly description?: ReactNode;
  readonly actions?: ReactNode;
  /** No padding, for a table. */
  readonly flush?: boolean;
  readonly className?: string;
  readonly children?: ReactNode;
}

export function Card({ title, description, actions, flush, className, children }: CardProps): ReactNode {
  return (
    <section className={classes("card", flush && "card-flush", className)}>
      {(title ?? actions) !== undefined && (
        <header className="card-header">
          {title !== undefined && (
            <div>
              <h2>{title}</h2>
              {description !== undefined && <p className="muted">{description}</p>}
            </div>
          )}
          {actions !== undefined && <div className="row">{actions}</div>}
        </header>
      )}
      <div className="card-body">{children}</div>
    </section>
  );
}

export function Badge({
  tone = "neutral",
  dot,
  title,
  children,
}: {
  readonly tone?: Tone;
  readonly dot?: boolean;
  readonly title?: string;
  readonly children: ReactNode;
}): ReactNode {
  return (
    <span className={classes("badge", `tone-${tone}`, dot && "badge-dot")} title={title}>
      {children}
    </span>
  );
}

/** A row of Stat tiles. */
export function Stats({ children }: { readonly children: ReactNode }): ReactNode {
  return <dl className="stats">{children}</dl>;
}

export function Stat({
  label,
  value,
  hint,
  tone,
  isName = false,
}: {
  readonly label: string;
  readonly value: ReactNode;
  readonly hint?: ReactNode;
  readonly tone?: Tone | undefined;
  /** Whether the value is a name, which needs a wider tile than a figure. */
  readonly isName?: boolean;
}): ReactNode {
  return (
    <div className={classes("stat", isName && "stat-name")}>
      <dt>{label}</dt>
      <dd className={classes("stat-value", tone && tone !== "neutral" && `text-${tone}`)}>{value}</dd>
      {hint !== undefined && <dd className="stat-hint">{hint}</dd>}
    </div>
  );
}

export function Facts({
  items,
}: {
  readonly items: readonly (readonly [label: string, value: ReactNode])[];
}): ReactNode {
  return (
    <dl className="facts">
      {items.map(([label, value], at) => (
        <Fragment key={at}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </Fragment>
      ))}
    </dl>
  );
}

/** A block of the user's data, as text. */
export function Code({ children }: { readonly children: ReactNode }): ReactNode {
  return (
    <pre className="code" tabIndex={0}>
      {children}
    </pre>
  );
}

const THREADS = 6;

/** A broker's colour on every page, and that of a chart's nth series. */
export function threadColor(id: number): string {
  return `var(--thread-${((Math.abs(id) + THREADS - 1) % THREADS) + 1})`;
}

/** A broker's id in its colour: filled for a leader, outlined for a follower, dashed for one that is out of sync. */
export function BrokerChip({
  id,
  kind = "follower",
  title,
}: {
  readonly id: number;
  readonly kind?: "leader" | "follower" | "out";
  readonly title?: string;
}): ReactNode {
  return (
    <span className={`chip chip-${kind}`} title={title} style={{ "--chip": threadColor(id) } as CSSProperties}>
      {id}
    </span>
  );
}
