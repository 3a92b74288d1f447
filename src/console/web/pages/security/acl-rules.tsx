import type { ReactNode } from "react";
import type { Acl, AclOperation } from "../../../../kafka/protocol/acls.ts";
import { Badge } from "../../ui/index.ts";
import { useText } from "./acls-texts.ts";

/** The ACLs that differ only in their operation. */
export interface Rule extends Omit<Acl, "operation"> {
  readonly key: string;
  readonly operations: AclOperation[];
}

export function rulesOf(acls: readonly Acl[]): Rule[] {
  const rules = new Map<string, Rule>();
  for (const { operation, ...rest } of acls) {
    const key = JSON.stringify(rest);
    const rule = rules.get(key) ?? { ...rest, key, operations: [] };
    rules.set(key, rule);
    rule.operations.push(operation);
  }
  return [...rules.values()];
}

export function Resource({ rule }: { readonly rule: Rule }): ReactNode {
  const t = useText();
  const { resourceType, name, patternType } = rule;
  const isAll = name === "*" && patternType === "Literal";
  return (
    <span className="row">
      <span className="muted">{t.types[resourceType]}</span>
      {resourceType !== "Cluster" && (
        <span className="mono truncate" title={name}>
          {name}
        </span>
      )}
      {(isAll || patternType === "Prefixed") && <Badge tone="info">{isAll ? t.all : t.prefix}</Badge>}
    </span>
  );
}

export function Operations({ rule }: { readonly rule: Rule }): ReactNode {
  return (
    <span className="row" title={rule.operations.join(", ")}>
      {rule.operations.map((operation) => (
        <Badge key={operation}>{operation}</Badge>
      ))}
    </span>
  );
}

export function Permission({ rule: { permission } }: { readonly rule: Rule }): ReactNode {
  return (
    <Badge tone={permission === "Allow" ? "good" : "bad"} dot>
      {useText().permissions[permission]}
    </Badge>
  );
}
