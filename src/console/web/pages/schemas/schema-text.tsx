import { diffLines } from "diff";
import { useMemo, type ReactNode } from "react";
import type { Schema } from "../../../../schemas/client.ts";
import { Notice } from "../../ui/index.ts";
import { jsonTokens, visible } from "../data/payload.ts";
import { useText } from "./texts.ts";

export const FORMAT_NAMES = { AVRO: "Avro", PROTOBUF: "Protobuf", JSON: "JSON Schema" } as const;
const DIFF_MS_MAX = 1000;

/** Registries store Avro and JSON schemas on one line. */
export function indented({ schema }: Schema): string {
  return (
    jsonTokens(schema)
      ?.map(({ text }) => text)
      .join("") ?? schema.trimEnd()
  );
}

export function referenceLines({ references }: Schema): string {
  return references.map(({ name, subject, version }) => `${name}=${subject}:${version}`).join("\n");
}

/** A schema, with its changes since `before` marked. */
export function SchemaText({
  schema,
  before,
}: {
  readonly schema: Schema;
  readonly before: Schema | undefined;
}): ReactNode {
  const t = useText();
  const changes = useMemo(() => {
    // The references are compared too, since a version may differ in nothing else.
    const whole = (one: Schema): string => visible(`${[indented(one), referenceLines(one)].join("\n\n").trimEnd()}\n`);
    return before && diffLines(whole(before), whole(schema), { timeout: DIFF_MS_MAX });
  }, [schema, before]);
  return (
    <>
      {before !== undefined && changes === undefined && <Notice tone="warn">{t.tooDifferent}</Notice>}
      <pre className="schema-text" tabIndex={0} role="region" aria-label={t.schema}>
        {changes?.map(({ value, added, removed }, index) => {
          const [Tag, sign] = added
            ? (["ins", "+"] as const)
            : removed
              ? (["del", "-"] as const)
              : (["span", " "] as const);
          return <Tag key={index}>{value.slice(0, -1).replace(/^/gm, `${sign} `)}</Tag>;
        }) ?? <span>{visible(indented(schema))}</span>}
      </pre>
    </>
  );
}
