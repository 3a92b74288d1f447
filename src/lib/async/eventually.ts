/** A value at once, or a promise if it has to be waited for. Most requests find their answer in memory. */
export type Eventually<T> = T | Promise<T>;

export function andThen<T, R>(value: Eventually<T>, proceed: (value: T) => Eventually<R>): Eventually<R> {
  return value instanceof Promise ? value.then(proceed) : proceed(value);
}

/** Like `andThen` for the result of `task`. If the task throws or rejects, this calls `onFailure`, and fails alike. */
export function attempt<T, R>(
  task: () => Eventually<T>,
  proceed: (value: T) => R,
  onFailure: () => void,
): Eventually<R> {
  let value: Eventually<T>;
  try {
    value = task();
  } catch (error) {
    onFailure();
    throw error;
  }
  if (!(value instanceof Promise)) return proceed(value);
  return value.then(proceed, (error: unknown) => {
    onFailure();
    throw error;
  });
}
