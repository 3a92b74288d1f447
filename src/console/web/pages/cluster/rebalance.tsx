import { useState, type ReactNode } from "react";
import { usersTopicsFirst } from "../../../../admin/own-topics.ts";
import {
  BrokerChip,
  Button,
  Card,
  Checkbox,
  Field,
  Link,
  links,
  Loaded,
  Select,
  Table,
  useAction,
  useApi,
  useFormat,
  useParam,
  type InputOf,
  type OutputOf,
} from "../../ui/index.ts";
import { useBrokersText } from "./brokers-texts.ts";
import { useClusterText } from "./cluster-texts.ts";
import { AskingButton, LIVE, Pulse, type Broker } from "./parts.tsx";

type Job = NonNullable<OutputOf<"GET /rebalance">["job"]>;
type Plan = OutputOf<"GET /rebalance/plan">;

const MIB = 1024 ** 2;
const THROTTLES = [MIB / 16, MIB, 10 * MIB, 50 * MIB, 200 * MIB];
const JOB_TONES = {
  planning: "info",
  waiting: "info",
  moving: "info",
  done: "good",
  cancelled: "neutral",
  failed: "bad",
} as const;

const isRunning = (job: Job | null | undefined): boolean =>
  job !== null && job !== undefined && JOB_TONES[job.state] === "info";

/** The address holds the goal that is being planned: `balance`, or the id of the broker to empty. */
export function Rebalance({ brokers }: { readonly brokers: readonly Broker[] }): ReactNode {
  const t = useBrokersText();
  const job = useApi("GET /rebalance", {}, LIVE).data?.job;
  const [goal, setGoal] = useParam("plan");
  const [ignoreRacks, setIgnoreRacks] = useState(false);
  const isPlanning = goal !== "" && !isRunning(job);
  const actions = isRunning(job) ? (
    <CancelButton />
  ) : (
    <Button onClick={() => setGoal(isPlanning ? "" : "balance")}>{isPlanning ? t.discard : t.plan}</Button>
  );
  return (
    <Card title={t.rebalance} actions={actions}>
      {isPlanning ? (
        <div className="stack">
          <div className="toolbar">
            <Field label={t.goal}>
              <Select value={goal} onChange={(event) => setGoal(event.target.value)}>
                <option value="balance">{t.balance}</option>
                {brokers.map(({ id }) => (
                  <option key={id} value={id}>
                    {t.drain(id)}
                  </option>
                ))}
              </Select>
            </Field>
            {brokers.some(({ rack }) => rack !== null) && (
              <Checkbox label={t.ignoreRacks} value={ignoreRacks} onChange={setIgnoreRacks} />
            )}
          </div>
          <Planned
            goal={{ ignoreRacks, ...(goal !== "balance" && { drain: Number(goal) }) }}
            onStart={() => setGoal("")}
          />
        </div>
      ) : job === null || job === undefined ? (
        <p className="quiet">{t.rebalanceHint}</p>
      ) : (
        <JobProgress job={job} />
      )}
    </Card>
  );
}

function CancelButton(): ReactNode {
  const t = useBrokersText();
  const cancel = useAction("POST /rebalance/cancel");
  return (
    <AskingButton
      isDestructive
      action={t.cancel}
      question={t.cancel}
      consequence={t.cancelAsk}
      run={() => cancel.mutateAsync({})}
    />
  );
}

function JobProgress({ job }: { readonly job: Job }): ReactNode {
  const [t, format] = [useBrokersText(), useFormat()];
  const fraction =
    job.state === "done" ? 1 : job.bytes > 0 ? job.bytesDone / job.bytes : job.movesDone / (job.moves || 1);
  return (
    <div className="stack">
      <div className="row">
        <Pulse tone={JOB_TONES[job.state]} />
        <strong role="status">{t.states[job.state]}</strong>
        <span className="node-note">
          {t.progress(job.movesDone, job.moves, format.bytes(job.bytesDone), format.bytes(job.bytes))}
        </span>
      </div>
      <div
        className="share-track"
        role="progressbar"
        aria-label={t.rebalance}
        aria-valuenow={Math.round(100 * fraction)}
      >
        <span style={{ width: `${100 * fraction}%` }} />
      </div>
      {job.waitingFor.length > 0 && <p className="quiet">{t.waitingFor(job.waitingFor)}</p>}
      {job.leadersElected > 0 && <p className="quiet">{t.elected(job.leadersElected)}</p>}
      {[...job.notices, ...(job.error === null ? [] : [job.error])].map((text) => (
        <p key={text} className="quiet" lang="en">
          {text}
        </p>
      ))}
    </div>
  );
}

function Planned({ goal, onStart }: { goal: InputOf<"GET /rebalance/plan">; onStart: () => void }): ReactNode {
  const [t, format] = [useBrokersText(), useFormat()];
  const [throttle, setThrottle] = useState(50 * MIB);
  const plans = useApi("GET /rebalance/plan", goal);
  const starting = useAction("POST /rebalance");
  const start = async (): Promise<void> => {
    await starting.mutateAsync({ ...goal, bytesPerSecond: throttle === 0 ? null : throttle });
    onStart();
  };
  return (
    <Loaded query={plans}>
      {(plan) => (
        <>
          {plan.inProgress > 0 && (
            <div className="row">
              {t.inProgress(plan.inProgress)} <CancelButton />
            </div>
          )}
          <strong>
            {plan.moveCount === 0 ? t.nothingToMove : t.planSummary(plan.moveCount, format.bytes(plan.bytes))}
          </strong>
          {plan.moveCount > 0 && <PlanTables plan={plan} />}
          {plan.moveCount + plan.inProgress > 0 && (
            <div className="toolbar">
              <Field label={t.throttle}>
                <Select value={throttle} onChange={(event) => setThrottle(Number(event.target.value))}>
                  {THROTTLES.map((rate) => (
                    <option key={rate} value={rate}>{`${format.bytes(rate)}/s`}</option>
                  ))}
                  <option value={0}>{t.noThrottle}</option>
                </Select>
              </Field>
              <AskingButton
                variant="primary"
                action={t.execute}
                question={t.execute}
                consequence={t.executeAsk}
                run={start}
              />
            </div>
          )}
        </>
      )}
    </Loaded>
  );
}

function PlanTables({ plan }: { readonly plan: Plan }): ReactNode {
  const [t, words, format] = [useBrokersText(), useClusterText(), useFormat()];
  const change = (header: string, key: "leaders" | "replicas" | "bytes") => {
    const show = key === "bytes" ? format.bytes : format.number;
    const cell = ({ before, after }: Plan["brokers"][number]): ReactNode => (
      <span>
        {before[key] !== after[key] && <span className="quiet">{show(before[key])} → </span>}
        {show(after[key])}
      </span>
    );
    return {
      id: key,
      header,
      align: "right" as const,
      cell,
    };
  };
  const chips = (ids: readonly number[], others: readonly number[]): ReactNode => (
    <span className="row">
      {ids.map((id) => (
        <BrokerChip key={id} id={id} kind={others.includes(id) ? "follower" : "leader"} />
      ))}
    </span>
  );
  return (
    <div className="halves">
      <Table
        label={t.effect}
        rows={plan.brokers}
        rowKey={({ id }) => String(id)}
        columns={[
          { id: "brokerColumn", header: t.brokerColumn, cell: ({ id }) => id },
          change(words.leaders, "leaders"),
          change(words.replicas, "replicas"),
          change(words.size, "bytes"),
        ]}
      />
      <div>
        <Table
          label={t.moves}
          rows={usersTopicsFirst(plan.moves)}
          maxHeight={280}
          rowKey={({ topic, partition }) => `${topic}-${partition}`}
          columns={[
            {
              id: "partition",
              header: words.partition,
              cell: ({ topic, partition }) => <Link href={links.topic(topic)}>{`${topic}-${partition}`}</Link>,
            },
            { id: "from", header: t.from, cell: ({ from }) => chips(from, from) },
            { id: "to", header: t.to, cell: ({ from, to }) => chips(to, from) },
            { id: "size", header: words.size, align: "right", cell: ({ bytes }) => format.bytes(bytes) },
          ]}
        />
        {plan.moves.length < plan.moveCount && <p className="quiet">{t.firstMoves(plan.moves.length)}</p>}
      </div>
    </div>
  );
}
