import { Compass } from "lucide-react";
import { Component, useEffect, useMemo, type ReactNode } from "react";
import { Route, Switch, useLocation } from "wouter";
import { api, ApiError, Empty, ErrorState, Link, Page, useLoad, type PageEntry } from "../ui/index.ts";
import { SessionContext, type Session } from "../ui/queries.ts";
import { Toasts } from "../ui/toast.tsx";
import { Sidebar } from "./sidebar.tsx";
import { SignIn } from "./sign-in.tsx";
import { useText } from "./texts.ts";

const SESSION_REFRESH_MS = 5000;

/** Null if the console needs its token. */
async function loadSession(): Promise<Session | null> {
  try {
    return await api("GET /session", {});
  } catch (error) {
    if (error instanceof ApiError && error.code === "ERR_TOKEN") return null;
    throw error;
  }
}

export function App({ pages }: { readonly pages: readonly PageEntry[] }): ReactNode {
  const t = useText();
  const [path] = useLocation();
  const session = useLoad({ queryKey: ["session"], queryFn: loadSession, refetchInterval: SESSION_REFRESH_MS });
  const entries = useMemo(
    () =>
      pages.flatMap((page) => (page.nav ? { ...page.nav, path: page.path } : [])).toSorted((a, b) => a.order - b.order),
    [pages],
  );
  useEffect(() => {
    scrollTo(0, 0);
  }, [path]);
  const { data, error } = session;
  if (data === null) return <SignIn />;
  if (data === undefined)
    return (
      error && (
        <main className="alone">
          <ErrorState error={error} retry={() => session.refetch()} />
        </main>
      )
    );
  return (
    <SessionContext value={data}>
      <a className="skip button" href="#content">
        {t.skip}
      </a>
      <Sidebar entries={entries} connected={error === null} />
      <main id="content" tabIndex={-1}>
        <Boundary key={path}>
          <Switch>
            {pages.map(({ path: pattern, component: Content }) => (
              <Route key={pattern} path={pattern}>
                <Content />
              </Route>
            ))}
            <Route>
              <Page title="404">
                <Empty icon={Compass} title={t.notFound} action={<Link href="/">{t.home}</Link>} />
              </Page>
            </Route>
          </Switch>
        </Boundary>
      </main>
      <Toasts />
    </SessionContext>
  );
}

/** Keeps the navigation alive when a page fails to render. */
class Boundary extends Component<{ readonly children: ReactNode }, { readonly error: Error | undefined }> {
  override state: { readonly error: Error | undefined } = { error: undefined };

  static getDerivedStateFromError(error: Error): { error: Error } {
    return { error };
  }

  override render(): ReactNode {
    const { error } = this.state;
    return error ? <ErrorState error={error} retry={() => this.setState({ error: undefined })} /> : this.props.children;
  }
}
