import { Play, Power, Zap } from "lucide-react";
import type { ReactNode } from "react";
import { Button, ErrorText, Notice, useAction } from "../../ui/index.ts";
import { useOverviewText } from "./overview-texts.ts";
import { AskingButton, type Overview } from "./parts.tsx";

interface Props {
  readonly node: NonNullable<Overview["nodes"][number]["local"]>;
  readonly nodes: Overview["nodes"];
}

export function NodeControls({ node: { id, state }, nodes }: Props): ReactNode {
  const t = useOverviewText();
  const control = useAction("POST /nodes/:id/:action");
  const running = nodes.filter(({ local }) => local?.state !== "stopped").length;
  const losesQuorum = running > nodes.length / 2 && running - 1 <= nodes.length / 2;
  if (state === "stopped")
    return (
      <>
        <Button
          small
          changes
          variant="primary"
          icon={Play}
          busy={control.isPending}
          label={t.actionOn(t.actions.start, id)}
          onClick={() => control.mutate({ id, action: "start" })}
        >
          {t.actions.start}
        </Button>
        {control.error !== null && (
          <Notice tone="bad">
            <ErrorText error={control.error} />
          </Notice>
        )}
      </>
    );
  return (["stop", "kill"] as const).map((action) => (
    <AskingButton
      key={action}
      small
      isDestructive
      icon={action === "stop" ? Power : Zap}
      busy={action === "stop" && state === "stopping"}
      action={t.actions[action]}
      label={t.actionOn(t.actions[action], id)}
      question={t.actionOn(t.actions[action], id)}
      consequence={losesQuorum ? `${t.ask[action]} ${t.losesQuorum}` : t.ask[action]}
      run={() => control.mutateAsync({ id, action })}
    />
  ));
}
