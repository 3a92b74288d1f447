import {
  hashKey,
  keepPreviousData,
  QueryClient,
  useMutation,
  useQuery,
  type UseMutationResult,
  type UseQueryOptions,
  type UseQueryResult,
} from "@tanstack/react-query";
import { createContext, use, useEffect, useEffectEvent, useState } from "react";
import { api, ApiError, change, OFFLINE, readEvents, type InputOf, type KeyOf, type OutputOf } from "./client.ts";

// A console on loopback works without a network, whatever the browser thinks of being offline.
export const queryClient = new QueryClient({
  defaultOptions: {
    // No result outlives its page: on a return, it could show what has been deleted since.
    queries: { retry: false, networkMode: "always", gcTime: 0 },
    mutations: { networkMode: "always" },
  },
});

export interface QueryOptions {
  /** Loads again at this interval while the page is visible. */
  readonly refreshMs?: number;
  readonly enabled?: boolean;
  /** Keeps showing the last result while that of a new input loads. */
  readonly keepPrevious?: boolean;
}

/**
 * Like useQuery, with two differences. An error stays while the query is tried again. Data goes once the server says that
 * its subject does not exist.
 */
export function useLoad<T>(options: UseQueryOptions<T>): UseQueryResult<T> {
  const query = useQuery(options);
  const key = hashKey(options.queryKey);
  const [last, setLast] = useState<{ readonly key: string; readonly error: Error }>();
  if (query.error !== null && query.error !== last?.error) setLast({ key, error: query.error });
  const isRetrying = (query.isPending || query.isPlaceholderData) && query.errorUpdateCount > 0 && last?.key === key;
  const isGone = query.error instanceof ApiError && query.error.isMissing;
  if (!isRetrying && !isGone) return query;
  const failed = { status: "error", isError: true, isSuccess: false, isPending: false, isLoading: false };
  return { ...query, ...failed, data: undefined, error: query.error ?? last?.error } as UseQueryResult<T>;
}

export function useApi<Key extends KeyOf<"json">>(
  key: Key,
  input: InputOf<Key>,
  options: QueryOptions = {},
): UseQueryResult<OutputOf<Key>> {
  return useLoad<OutputOf<Key>>({
    queryKey: [key, input],
    queryFn: ({ signal }) => api(key, input, signal),
    refetchInterval: options.refreshMs ?? false,
    enabled: options.enabled ?? true,
    ...(options.keepPrevious === true && { placeholderData: keepPreviousData }),
  });
}

const LATE_MS = 4000;

/** Whether a refresh takes so long that the data on the screen may no longer be true. */
export function useIsLate({ isRefetching, dataUpdatedAt }: UseQueryResult): boolean {
  const [lateSince, setLateSince] = useState<number>();
  useEffect(() => {
    if (!isRefetching) return;
    const timer = setTimeout(() => setLateSince(dataUpdatedAt), LATE_MS);
    return () => clearTimeout(timer);
  }, [isRefetching, dataUpdatedAt]);
  return isRefetching && lateSince === dataUpdatedAt;
}

/** Calls a route on demand, and then reloads what the page shows. */
export function useAction<Key extends KeyOf<"json">>(key: Key): UseMutationResult<OutputOf<Key>, Error, InputOf<Key>> {
  return useMutation({
    mutationFn: (input: InputOf<Key>) => change(key, input),
    onSettled: () => void queryClient.invalidateQueries(),
  });
}

export interface StreamState {
  readonly state: "idle" | "connecting" | "open" | "ended" | "failed";
  readonly error?: Error;
}

const RECONNECT_MS = 1000;

/** Reads a stream while `input` is defined. A stream that is cut off starts again with the same input. */
export function useStream<Key extends KeyOf<"stream">>(
  key: Key,
  input: InputOf<Key> | undefined,
  onEvent: (event: OutputOf<Key>) => void,
): StreamState {
  const [state, setState] = useState<StreamState>({ state: "idle" });
  const event = useEffectEvent((data: unknown) => onEvent(data as OutputOf<Key>));
  const inputText = input === undefined ? undefined : JSON.stringify(input);
  useEffect(() => {
    if (inputText === undefined) return setState({ state: "idle" });
    const stop = new AbortController();
    let timer: number | undefined;
    const connect = (): void => {
      readEvents(key, JSON.parse(inputText), stop.signal, { open: () => setState({ state: "open" }), event }).then(
        () => stop.signal.aborted || setState({ state: "ended" }),
        (error: unknown) => {
          if (stop.signal.aborted) return;
          if (error instanceof ApiError && error.code !== OFFLINE) return setState({ state: "failed", error });
          setState({ state: "connecting" });
          timer = window.setTimeout(connect, RECONNECT_MS);
        },
      );
    };
    setState({ state: "connecting" });
    connect();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [key, inputText]);
  return state;
}

export type Session = OutputOf<"GET /session">;
export const SessionContext = createContext<Session>({
  bootstrap: [],
  readOnly: true,
  hasZooKeeper: false,
  hasRegistry: false,
  isSecured: false,
  controlsNodes: false,
});

export function useSession(): Session {
  return use(SessionContext);
}
