export interface EngineProblem {
  /** An error stops the deployment. */
  readonly severity: "error" | "warning";
  /** Says where, what and what to do. */
  readonly message: string;
}

export const error = (message: string): EngineProblem => ({ severity: "error", message });
export const warning = (message: string): EngineProblem => ({ severity: "warning", message });
