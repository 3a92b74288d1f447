import { LogOut, Moon, Sun } from "lucide-react";
import type { ReactNode } from "react";
import { useLocation } from "wouter";
import { isSignedIn, signOut } from "../ui/client.ts";
import { Badge, Button, CopyButton, Link, usePageNames, useSession } from "../ui/index.ts";
import { language, theme } from "../ui/preferences.ts";
import { Brand } from "./brand.tsx";
import { Shortcuts, type NavEntry } from "./keyboard.tsx";
import { useText } from "./texts.ts";

const ADDRESSES_SHOWN = 3;

export function Sidebar({
  entries,
  connected,
}: {
  readonly entries: readonly NavEntry[];
  readonly connected: boolean;
}): ReactNode {
  const [t, lang, isDark] = [useText(), language.use(), theme.use() === "dark"];
  const names = usePageNames();
  const { bootstrap, controlsNodes, readOnly } = useSession();
  const section = `/${useLocation()[0].split("/")[1]}`;
  return (
    <header className="sidebar">
      <Link href="/">
        <Brand />
      </Link>
      <nav aria-label={t.pages}>
        {entries.map(({ path, name, icon: Icon, key }) => (
          <Link key={path} href={path} aria-current={path === section ? "page" : undefined}>
            <span className="knot">
              <Icon />
            </span>
            {names[name]}
            <kbd aria-hidden>g {key}</kbd>
          </Link>
        ))}
      </nav>
      <div className="sidebar-cluster">
        <div className="row spread">
          {controlsNodes ? t.local : t.remote}
          <CopyButton text={bootstrap.join(",")} label={t.copyBootstrap} />
        </div>
        {bootstrap.slice(0, ADDRESSES_SHOWN).map((address) => (
          <code key={address} className="truncate">
            {address}
          </code>
        ))}
        {bootstrap.length > ADDRESSES_SHOWN && <code>+{bootstrap.length - ADDRESSES_SHOWN}</code>}
      </div>
      <div className="row" role="status">
        {readOnly && <Badge tone="warn">{t.readOnly}</Badge>}
        {!connected && (
          <Badge tone="bad" dot>
            {t.disconnected}
          </Badge>
        )}
      </div>
      <div className="sidebar-tools">
        <Button
          variant="ghost"
          icon={isDark ? Sun : Moon}
          label={isDark ? t.toLight : t.toDark}
          onClick={() => theme.set(isDark ? "light" : "dark")}
        />
        <Shortcuts entries={entries} />
        {isSignedIn() && <Button variant="ghost" icon={LogOut} label={t.signOut} onClick={() => void signOut()} />}
        <Button
          variant="ghost"
          lang={lang === "en" ? "zh-CN" : "en"}
          onClick={() => language.set(lang === "en" ? "zh" : "en")}
        >
          {lang === "en" ? "中文" : "English"}
        </Button>
      </div>
    </header>
  );
}
