const NAME_LENGTH_MAX = 249;

/** Returns why a topic name is invalid, if it is. Source: clients/…/common/internals/Topic.java. */
export function topicNameProblem(name: string): string | undefined {
  if (name === "") return "a topic's name can't be empty";
  if (name === "." || name === "..") return `"${name}" can't be a topic's name`;
  if (name.length > NAME_LENGTH_MAX) return `a topic's name can't have more than ${NAME_LENGTH_MAX} characters`;
  return /^[a-zA-Z0-9._-]+$/.test(name)
    ? undefined
    : "a topic's name may hold ASCII letters, digits, '.', '_' and '-' only";
}

/** A cluster cannot have two topics whose names are equal in this form, which metrics use. */
export function flatName(name: string): string {
  return name.replaceAll(".", "_");
}
