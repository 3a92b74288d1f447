import type { ReactNode } from "react";
import { Empty, Link, links, useFormat, type Tone } from "../../ui/index.ts";
import { useOverviewText } from "./overview-texts.ts";
import { BROKER_TONES, Pulse, ROLE_TONES, type Overview } from "./parts.tsx";

type Event = Overview["timeline"][number];
type Texts = ReturnType<typeof useOverviewText>;

const TONES = {
  "leaders-moved": "info",
  "leaders-lost": "bad",
  "leaders-restored": "good",
  "unclean-election": "bad",
  "isr-left": "warn",
  "isr-joined": "good",
} as const;

function describe(event: Event, t: Texts): readonly [string, Tone] {
  if (event.kind === "healthy") return [t.healthyAgain, "good"];
  if (event.kind === "action") return [t.actionEvents[event.action](event.node), "neutral"];
  if (event.kind === "controller") return [t.controllerElected(event.broker), "info"];
  if (event.kind === "broker") return [t.brokerEvents[event.state](event.broker), BROKER_TONES[event.state]];
  if (event.kind === "member") return [t.memberEvents[event.role](event.member), ROLE_TONES[event.role]];
  return [t.events[event.kind](event.count, event.broker, event.to), TONES[event.kind]];
}

export function Timeline({ events }: { readonly events: readonly Event[] }): ReactNode {
  const [t, format] = [useOverviewText(), useFormat()];
  if (events.length === 0) return <Empty title={t.noEvents}>{t.noEventsHint}</Empty>;
  return (
    <ol className="timeline" tabIndex={0} aria-label={t.timeline}>
      {events.map((event) => {
        const [text, tone] = describe(event, t);
        return (
          <li key={event.id}>
            <Pulse tone={tone} />
            <div>
              {event.kind === "action" ? <strong>{text}</strong> : text}
              {"partitions" in event && (
                <small>
                  {event.partitions.map(({ topic, partition }, index) => (
                    <span key={index}>
                      {index > 0 && ", "}
                      <Link href={links.topic(topic)}>{`${topic}-${partition}`}</Link>
                    </span>
                  ))}
                  {event.count > event.partitions.length && ` ${t.andMore(event.count - event.partitions.length)}`}
                </small>
              )}
            </div>
            <time dateTime={new Date(event.atMs).toISOString()}>{format.time(event.atMs)}</time>
          </li>
        );
      })}
    </ol>
  );
}
