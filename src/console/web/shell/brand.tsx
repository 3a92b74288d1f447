import type { ReactNode } from "react";

/** Kafka's Odradek is a flat, star-shaped spool, wound with odd ends of thread. */
export function Brand(): ReactNode {
  return (
    <span className="brand">
      <svg viewBox="0 0 32 32" aria-hidden>
        <path
          className="brand-star"
          d="M16 1l3.7 8.6L29 8.5 23.4 16l5.6 7.5-9.3-1.1L16 31l-3.7-8.6L3 23.5 8.6 16 3 8.5l9.3 1.1z"
        />
        <path className="brand-thread" d="M12.3 9.6l7.4 12.8M19.7 9.6l-7.4 12.8M8.6 16h14.8" />
        <circle cx="16" cy="16" r="2.4" />
      </svg>
      Odradek
    </span>
  );
}
