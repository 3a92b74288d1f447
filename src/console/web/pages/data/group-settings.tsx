import type { ReactNode } from "react";
import { Card, Link, Loaded, Notice, links, useApi } from "../../ui/index.ts";
import { call } from "./forms.tsx";
import { visible } from "./payload.ts";
import { useProtocolText, useShareText } from "./protocol-texts.ts";
import { SettingsTable } from "./settings.tsx";
import { useText } from "./texts.ts";

const REFRESH = { refreshMs: 5000 };

/** Brokers describe every setting for every group. These apply to each type, and none to a classic group. */
const APPLICABLE: Readonly<Record<string, RegExp>> = {
  share: /^(?:share|errors)\./,
  consumer: /^consumer\./,
  streams: /^streams\./,
};

export function GroupSettings({ group, type }: { readonly group: string; readonly type: string }): ReactNode {
  const t = useText();
  const protocol = useProtocolText();
  const applicable = APPLICABLE[type];
  const query = useApi("GET /group/settings", { group }, { ...REFRESH, enabled: applicable !== undefined });
  if (applicable === undefined) return null;
  return (
    <Card flush title={t.topics.settings}>
      <Loaded query={query}>
        {({ settings }) => (
          <SettingsTable
            settings={settings.filter(({ name }) => applicable.test(name))}
            ownLabel={protocol.own}
            onSave={(change) => call("POST /group/settings", { group, ...change })}
          />
        )}
      </Loaded>
    </Card>
  );
}

/** Says where a share group's dropped jobs go, or why they are not kept. */
export function DeadLetterNotice({
  group,
  hasDropped,
}: {
  readonly group: string;
  readonly hasDropped: boolean;
}): ReactNode {
  const share = useShareText();
  const target = useApi("GET /group/settings", { group }, REFRESH).data?.deadLetterTopic;
  if (target === undefined) return null;
  if (target === null) return hasDropped && <Notice tone="warn">{share.noDeadLetterTopic}</Notice>;
  const { topic, obstacles } = target;
  if (obstacles.length === 0)
    return (
      <Notice>
        {share.deadLetterTopic} <Link href={links.records(topic)}>{visible(topic)}</Link>
      </Notice>
    );
  const reasons = obstacles.map((one) => (one.kind === "prefix" ? share.prefix(visible(one.prefix)) : share[one.kind]));
  return (
    <Notice tone="bad">
      {share.unusable(visible(topic))} {reasons.join(" ")}
    </Notice>
  );
}
