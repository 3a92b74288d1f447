import { useLayoutEffect, useRef, type RefObject } from "react";

const FLIGHT_MS = 1100;
/** The last square sets off this long after the first. */
const STAGGER_MS = 700;

/** Identifies one replica's square in the attribute `data-replica`. */
export function replicaKey(partition: string, broker: number): string {
  return `${partition}@${broker}`;
}

/** When a partition's leader changes, its square flies from the old leader's node to the new one's. */
export function useLeaderFlights(stage: RefObject<HTMLElement | null>, leaders: ReadonlyMap<string, number>): void {
  const last = useRef(leaders);
  useLayoutEffect(() => {
    const before = last.current;
    last.current = leaders;
    const moved = [...leaders].filter(([name, leader]) => (before.get(name) ?? leader) !== leader);
    if (moved.length === 0 || matchMedia("(prefers-reduced-motion: reduce)").matches) return;
    const squares = new Map<string | undefined, HTMLElement>();
    for (const square of stage.current?.querySelectorAll<HTMLElement>("[data-replica]") ?? [])
      squares.set(square.dataset["replica"], square);
    // All positions are read before any animation starts, so that the page is laid out once.
    const flights = moved.flatMap(([name, leader]) => {
      const from = squares.get(replicaKey(name, before.get(name) ?? leader))?.getBoundingClientRect();
      const to = squares.get(replicaKey(name, leader));
      if (from === undefined || to === undefined) return [];
      const { x, y } = to.getBoundingClientRect();
      return [{ mark: to.firstElementChild, dx: from.x - x, dy: from.y - y }];
    });
    for (const [index, { mark, dx, dy }] of flights.entries())
      mark?.animate(
        [
          { transform: `translate(${dx}px, ${dy}px)`, zIndex: 2 },
          { transform: `translate(${dx / 2}px, ${dy / 2 - 48}px) scale(1.35)`, zIndex: 2 },
          { transform: "none", zIndex: 2 },
        ],
        { duration: FLIGHT_MS, delay: (STAGGER_MS * index) / flights.length, easing: "ease-in-out", fill: "backwards" },
      );
  }, [stage, leaders]);
}
