import { topicPattern } from "../../admin/topics.ts";

/** The names and patterns of `standby follow --topic`. Undefined stands for all topics. */
export type TopicSelection = readonly string[] | undefined;

/** A text that could be a topic's name is no pattern, although it may have dots. */
export function isPattern(text: string): boolean {
  return /[^\w.-]/.test(text);
}

/** Throws ERR_USAGE for a bad pattern. */
export function selectorOf(selection: TopicSelection): (topic: string) => boolean {
  if (selection === undefined) return () => true;
  const names = new Set(selection);
  const patterns = selection.filter(isPattern).map((text) => topicPattern(text, "--topic"));
  return (topic) => names.has(topic) || patterns.some((pattern) => pattern.test(topic));
}
