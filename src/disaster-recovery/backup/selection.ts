import { topicPattern } from "../../admin/topics.ts";

/** The names and patterns of `standby follow --topic`. Undefined stands for all topics. */
export type TopicSelection = readonly string[] | undefined;

/** Throws ERR_USAGE for a bad pattern. */
export function selectorOf(selection: TopicSelection): (topic: string) => boolean {
  const patterns = selection?.map((text) => topicPattern(text, "--topic"));
  return (topic) => patterns?.some((pattern) => pattern.test(topic)) ?? true;
}
