declare const brand: unique symbol;

/** A nominal type: a plain `T` at run time, but neither a bare `T` nor another brand is assignable to it. */
export type Brand<T, Name extends string> = T & { readonly [brand]: Name };
