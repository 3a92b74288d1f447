/** Source of randomness. In the simulation it derives entirely from the seed. */
export interface Random {
  /** A uniformly distributed integer, 0 ≤ n < `bound` ≤ 2^32. */
  below(bound: number): number;
  bytes(length: number): Buffer;
}
