import { KafkaClient, type Endpoint } from "../kafka/client/kafka-client.ts";
import { Producer, type ProducerOptions, type RecordToSend } from "../kafka/client/producer.ts";
import { Codec } from "../kafka/records/batch.ts";
import { errorCode, toError } from "../lib/error.ts";
import { textLayout } from "../lib/text-file.ts";
import { waitForCluster, errorReporter } from "./bootstrap.ts";
import { splitLines } from "./lines.ts";
import { parseLine, type LineRecord, type LineRules } from "./record-line.ts";
import { unlessAborted, untilAborted, type ToolIo } from "./tool-io.ts";

export interface ProduceRequest {
  readonly bootstrap: readonly Endpoint[];
  readonly clientId: string;
  readonly topic: string;
  readonly rules: LineRules;
  /** Wait for each record's acknowledgement before sending the next, and stop at the first failure. */
  readonly sync: boolean;
  /** `metadataTimeoutMs` also limits the wait for the first broker to respond. */
  readonly producer: Omit<ProducerOptions, "onRetriableError">;
}

export interface ProduceOutcome {
  readonly ended: "input" | "interrupt" | "failure";
  /** Records that were not acknowledged. */
  readonly failed: number;
}

/** The values of --compression. */
export const CODECS: ReadonlyMap<string, number> = new Map(Object.entries(Codec));

const PROMPT = Buffer.from(">");

/**
 * Sends each input line as a record. However it stops, all lines read until then are sent. Errors are printed to `err`.
 * Rejects with ERR_UNREACHABLE if no broker responds.
 */
export async function produce(
  { bootstrap, clientId, topic, rules, sync, producer: options }: ProduceRequest,
  io: ToolIo,
): Promise<ProduceOutcome> {
  const { host, interrupt, err } = io;
  const client = new KafkaClient({
    host,
    bootstrap,
    clientId,
    requestTimeoutMs: options.requestTimeoutMs,
    random: host.random,
  });
  try {
    const reached = await unlessAborted(
      waitForCluster(client, bootstrap, options.metadataTimeoutMs, err).then(() => true),
      interrupt,
    );
    if (reached === undefined) return { ended: "interrupt", failed: 0 };
    const producer = new Producer(client, { ...options, onRetriableError: errorReporter(host, err) });
    let failed = 0;
    const fail = (record: LineRecord, thrown: unknown): void => {
      failed++;
      err(failureLine(topic, record, toError(thrown)));
    };
    const prompt = async (): Promise<void> => {
      if (io.interactive) await io.output.write(PROMPT);
    };
    let ended: ProduceOutcome["ended"] = "input";
    let number = 0;
    await prompt();
    for await (const line of splitLines(untilAborted(io.input, interrupt))) {
      if (interrupt.aborted) break;
      if (number === 0) warnOfWideText(line, err);
      let record: LineRecord;
      try {
        record = parseLine(line, ++number, rules);
      } catch (error) {
        if (errorCode(error) !== "ERR_LINE") throw error;
        err(toError(error).message);
        ended = "failure";
        break;
      }
      const toSend: RecordToSend = { topic, ...record };
      const sent = producer.send(toSend).then(
        () => true,
        (error: unknown) => fail(record, error),
      );
      if (sync && (await sent) !== true) {
        ended = "failure";
        break;
      }
      if (producer.bufferFull) await producer.drained();
      await prompt();
    }
    await producer.close();
    return { ended: interrupt.aborted ? "interrupt" : ended, failed };
  } finally {
    await client.close();
  }
}

function warnOfWideText(firstLine: Buffer, err: ToolIo["err"]): void {
  const { wide, markBytes } = textLayout(firstLine);
  if (wide !== undefined && markBytes > 0)
    err(`the input seems to be ${wide}, whose lines can't be told apart byte by byte: convert it with iconv -t UTF-8`);
}

function failureLine(topic: string, { key, value }: LineRecord, error: Error): string {
  const size = (bytes: Buffer | null): string => (bytes === null ? "null" : `${bytes.length} bytes`);
  return `Error when sending message to topic ${topic} with key: ${size(key)}, value: ${size(value)} with error: ${error.message}`;
}
