import type { UseQueryResult } from "@tanstack/react-query";
import type { ComponentProps, ReactNode } from "react";
import { PROTECTED_CONFIG } from "../../../../kafka/protocol/extensions.ts";
import { Badge, Confirm, Dialog, Loaded, messages, Notice, toast, useApi, type OutputOf } from "../../ui/index.ts";
import { call } from "./forms.tsx";

export const useProtectionText = messages({
  en: {
    badge: "Protected",
    protect: "Protect",
    lift: "Lift protection",
    protectTitle: (topic: string) => `Protect ${topic}?`,
    liftTitle: (topic: string) => `Lift the protection of ${topic}?`,
    protects:
      "The brokers will refuse to delete the topic or its records, or to shorten its retention, whichever client asks. " +
      "Retention and compaction go on.",
    lifts: "The topic and its records can then be deleted, and its retention shortened.",
    protected: (topic: string) => `${topic} is protected`,
    lifted: (topic: string) => `${topic} is no longer protected`,
    refuses: "This topic is protected, so neither it nor its records can be deleted. Press Lift protection first.",
    ignored: "This cluster does not protect topics, because a broker has odradek.topic.protection.enable=false.",
    unsupported: "This cluster cannot protect topics, because one of its brokers is Apache's or of an earlier release.",
  },
  zh: {
    badge: "受保护",
    protect: "保护",
    lift: "解除保护",
    protectTitle: (topic) => `保护 ${topic}？`,
    liftTitle: (topic) => `解除 ${topic} 的保护？`,
    protects:
      "无论哪个客户端发出请求，broker 都将拒绝删除此主题或其记录，也不允许缩短保留期。现有的保留和压实策略照常执行。",
    lifts: "解除后即可删除此主题及其记录，也可以缩短保留期。",
    protected: (topic) => `${topic} 已受保护`,
    lifted: (topic) => `${topic} 已解除保护`,
    refuses: "此主题受保护，不能删除主题或其记录。请先点击“解除保护”。",
    ignored: "此集群不保护主题，因为有 broker 设置了 odradek.topic.protection.enable=false。",
    unsupported: "此集群无法保护主题，因为其中有 Apache 的或较早版本的 broker。",
  },
});

export function useProtection(topic: string): UseQueryResult<OutputOf<"GET /topics/:topic/protection">> {
  return useApi("GET /topics/:topic/protection", { topic }, { refreshMs: 5000 });
}

export function ProtectedBadge(): ReactNode {
  return <Badge tone="info">{useProtectionText().badge}</Badge>;
}

interface SwitchProps {
  readonly topic: string;
  /** Fixed when the dialog opens, so that a refresh cannot reverse what its button does. */
  readonly protects: boolean;
  readonly onClose: () => void;
}

export function SwitchProtection({ topic, protects, onClose }: SwitchProps): ReactNode {
  const t = useProtectionText();
  const run = async (): Promise<void> => {
    await call("POST /topics/:topic/settings", { topic, set: { [PROTECTED_CONFIG]: String(protects) }, unset: [] });
    toast(protects ? t.protected(topic) : t.lifted(topic));
  };
  const query = useApi("GET /topic-protection", {}, { enabled: protects });
  return (
    <Dialog
      title={protects ? t.protectTitle(topic) : t.liftTitle(topic)}
      submit={{ label: protects ? t.protect : t.lift, run, danger: !protects }}
      onClose={onClose}
    >
      <p>{protects ? t.protects : t.lifts}</p>
      {protects && (
        <Loaded query={query}>
          {({ support }) =>
            (support === "ignored" || support === "unsupported") && <Notice tone="bad">{t[support]}</Notice>
          }
        </Loaded>
      )}
    </Dialog>
  );
}

/** Asks for the topic's name only once it is known that no protection would refuse the deletion. */
export function ConfirmDeletion({
  topic,
  ...confirm
}: Omit<ComponentProps<typeof Confirm>, "typed"> & { readonly topic: string }): ReactNode {
  const t = useProtectionText();
  const query = useProtection(topic);
  // If the protection cannot be read, the brokers decide.
  const mayDelete = query.data === undefined ? query.isError : !query.data.isProtected;
  if (mayDelete) return <Confirm {...confirm} typed={topic} />;
  return (
    <Dialog title={confirm.title} onClose={confirm.onClose}>
      <Loaded query={query}>{() => <Notice>{t.refuses}</Notice>}</Loaded>
    </Dialog>
  );
}
