import { useMemo, useState, type ReactNode } from "react";
import { unescapedJson } from "../../../../lib/text/json-escapes.ts";
import type { FormatNames } from "../../../views/chosen-formats.ts";
import type { HeaderView, Payload } from "../../../views/record-formats.ts";
import { timestampText } from "../../../zoned-time.ts";
import {
  Button,
  Card,
  DownloadLink,
  Link,
  Loaded,
  Notice,
  Segmented,
  links,
  useApi,
  useFormat,
} from "../../ui/index.ts";
import { FORMAT_NAMES } from "../schemas/schema-text.tsx";
import { useFormatText } from "./format-texts.ts";
import { recordPath } from "./parts.tsx";
import { bytesOf, contentOf, hexDump, isBinary, jsonTokens, textOf, visible } from "./payload.ts";
import { draftOf, type Draft } from "./produce-draft.ts";
import { useShareText } from "./protocol-texts.ts";
import { Inline, useDecodingProblem } from "./record-table.tsx";
import { useText } from "./texts.ts";

interface Place {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

/** Larger documents are indented but not coloured, which would take an element for each token. */
const COLOURED_TOKENS_MAX = 5000;

interface DetailProps extends Place {
  readonly formats: FormatNames;
  readonly onCopy: (draft: Draft) => void;
  readonly onClose: () => void;
}

export function RecordDetail({ formats, onCopy, onClose, ...place }: DetailProps): ReactNode {
  const [t, words] = [useText(), useFormatText()];
  const query = useApi("GET /topics/:topic/record", { ...place, ...formats });
  const draft = useMemo(() => query.data && draftOf(query.data), [query.data]);
  const isTooLarge = query.isSuccess && draft === undefined;
  const title = t.records.record(place.partition, place.offset);
  return (
    <aside className="data-detail" aria-label={title}>
      <Card
        title={title}
        actions={
          <>
            <Button
              changes
              small
              disabled={draft === undefined}
              {...(isTooLarge && { title: words.tooLargeToCopy })}
              onClick={() => draft && onCopy(draft)}
            >
              {words.copy}
            </Button>
            <Button small onClick={onClose}>
              {t.common.close}
            </Button>
          </>
        }
      >
        <Loaded query={query}>
          {({ transaction, timestamp, timestampType, key, value, headers, headerCount, origin, frameworkOrigin }) => (
            <>
              <p className="mono muted">
                {timestampText(timestamp)} · {timestampType}
              </p>
              {transaction && <Notice tone="warn">{t.records.markNotes[transaction]}</Notice>}
              {origin && <OriginLinks {...origin} />}
              {frameworkOrigin && <OriginLinks {...frameworkOrigin} />}
              <PayloadView place={place} part="key" payload={key} />
              <PayloadView place={place} part="value" payload={value} />
              {headers.length > 0 && (
                <section>
                  <h3>{t.records.headers}</h3>
                  <dl className="data-headers">
                    {headers.map((header, index) => (
                      <div key={index}>
                        <dt className="mono muted">{visible(header.name)}</dt>
                        <dd>
                          <HeaderValue {...header} />
                        </dd>
                      </div>
                    ))}
                  </dl>
                  {headerCount > headers.length && (
                    <Notice tone="warn">{t.records.moreHeaders(headerCount - headers.length)}</Notice>
                  )}
                </section>
              )}
            </>
          )}
        </Loaded>
      </Card>
    </aside>
  );
}

function OriginLinks({ group, ...place }: Place & { readonly group?: string }): ReactNode {
  const share = useShareText();
  return (
    <Notice>
      {group !== undefined && (
        <div>
          {share.droppedBy} <Link href={links.group(group)}>{visible(group)}</Link>
        </div>
      )}
      <Link href={recordPath(place)}>{share.original(`${place.topic}-${place.partition}`, place.offset)}</Link>
    </Notice>
  );
}

function HeaderValue({ name, value, number }: HeaderView): ReactNode {
  if (number !== undefined) return <span className="mono">{number}</span>;
  const hasLines = value !== null && !isBinary(value) && textOf(value).trim().includes("\n");
  if (!hasLines) return <Inline payload={value} />;
  return (
    <pre className="data-payload" tabIndex={0} role="group" aria-label={visible(name)}>
      {unescapedJson(textOf(value))}
      {value.truncated && "…"}
    </pre>
  );
}

function CaveatNotices({ payload }: { readonly payload: Payload }): ReactNode {
  const words = useFormatText();
  const { unknownFields, nonUtf8Fields, framing, possibleFramings, schemaFlaw } = contentOf(payload) ?? {};
  return (
    <>
      {framing && <p className="muted small">{words.framings[framing]}</p>}
      {possibleFramings && (
        <Notice tone="warn">{words.possibleFramings(possibleFramings.map((one) => words.framingNames[one]))}</Notice>
      )}
      {unknownFields && <Notice tone="warn">{words.unknownFields(unknownFields.join(", "))}</Notice>}
      {nonUtf8Fields && <Notice tone="warn">{words.nonUtf8Fields(nonUtf8Fields.join(", "))}</Notice>}
      {schemaFlaw !== undefined && (
        <Notice tone="warn">
          {words.schemaFlaw} {visible(schemaFlaw)}
        </Notice>
      )}
    </>
  );
}

function PayloadView({
  place,
  part,
  payload,
}: {
  readonly place: Place;
  readonly part: "key" | "value";
  readonly payload: Payload | null;
}): ReactNode {
  const t = useText();
  const format = useFormat();
  const schema = payload?.schema;
  const words = useFormatText();
  const problem = useDecodingProblem(payload);
  const readable = payload && (contentOf(payload)?.shown ?? payload);
  const tokens = useMemo(
    () => (readable?.encoding === "utf8" && !readable.truncated ? jsonTokens(unescapedJson(readable.data)) : undefined),
    [readable],
  );
  const [view, setView] = useState(
    readable && isBinary(readable) ? "hex" : (tokens?.length ?? 0) > 1 ? "json" : "text",
  );
  const name = t.records[part];
  if (payload === null || payload.bytes === 0)
    return (
      <section className="data-part-head">
        <h3>{name}</h3>
        <Inline payload={payload} />
      </section>
    );
  const shown = view === "hex" ? payload : (readable ?? payload);
  const content = (): ReactNode => {
    if (view === "hex") return hexDump(bytesOf(payload));
    if (view === "text") return textOf(shown);
    if (tokens === undefined) return unescapedJson(textOf(shown));
    if (tokens.length > COLOURED_TOKENS_MAX) return tokens.map(({ text }) => text).join("");
    return tokens.map(({ kind, text }, index) => (
      <span key={index} className={`data-json-${kind}`}>
        {text}
      </span>
    ));
  };
  return (
    <section>
      <div className="data-part-head">
        <h3>{name}</h3>
        <span className="muted">{format.bytes(payload.bytes)}</span>
        <DownloadLink route="GET /topics/:topic/record/bytes" input={{ ...place, part }}>
          {t.records.raw}
        </DownloadLink>
        <Segmented
          label={t.records.encoding(name)}
          value={view}
          onChange={setView}
          options={[
            { value: "text", label: t.records.text },
            { value: "json", label: "JSON" },
            { value: "hex", label: "Hex" },
          ]}
        />
      </div>
      <pre className={`data-payload data-payload-${view}`} tabIndex={0} role="region" aria-label={name}>
        {content()}
      </pre>
      {schema !== undefined && "json" in schema && (
        <>
          <p className="muted small">{t.records.schema(FORMAT_NAMES[schema.type], schema.id)}</p>
          {schema.isGuess && <Notice tone="warn">{words.guessed(schema.id)}</Notice>}
        </>
      )}
      <CaveatNotices payload={payload} />
      {problem !== undefined && <Notice tone="warn">{problem}</Notice>}
      {shown.truncated ? (
        <Notice tone="warn">
          {t.records.truncated(format.bytes(bytesOf(shown).length), format.bytes(shown.bytes))}
        </Notice>
      ) : (
        view === "json" && tokens === undefined && <Notice tone="info">{t.records.notJson}</Notice>
      )}
    </section>
  );
}
