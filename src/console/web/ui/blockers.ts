import { createContext, use, useLayoutEffect, useReducer } from "react";

export const BLOCKS_NOTHING = (): void => undefined;

/** No action runs on a form that shows an error, or whose preview is still loading. The parts that show those say so here. */
export const BlockerContext = createContext<(change: 1 | -1) => void>(BLOCKS_NOTHING);

/** For a form: whether one of its parts blocks it, and the value for the BlockerContext around those. */
export function useBlockers(): [boolean, (change: 1 | -1) => void] {
  const [count, add] = useReducer((sum: number, change: 1 | -1) => sum + change, 0);
  return [count > 0, add];
}

export function useBlocksForm(isBlocking: boolean): void {
  const add = use(BlockerContext);
  useLayoutEffect(() => {
    if (!isBlocking) return;
    add(1);
    return () => add(-1);
  }, [add, isBlocking]);
}
