/** What plain-data.ts does to a value, for the compiler. */

/** The values that come back as they are. */
export type StoredAsIs =
  | string
  | number
  | boolean
  | bigint
  | null
  | undefined
  | void
  | Date
  | Uint8Array
  | {
      /** Marks the values of `Temporal`. */
      readonly [Symbol.toStringTag]: `Temporal.${string}`
    }

/** The values that are refused, because their content would be lost. */
export type NeverStored =
  | symbol
  | ReadonlyMap<unknown, unknown>
  | ReadonlySet<unknown>
  | RegExp
  | PromiseLike<unknown>
  | {
      /** Marks a `Response`. */
      readonly bodyUsed: boolean
    }
  | {
      /** Marks a `URL`. */
      readonly href: string
      /** Tells that from a link of your own. */
      readonly searchParams: object
    }

/** True for an array of a fixed length, or with a fixed first or last element. */
export type IsTuple<T extends readonly unknown[]> = number extends T['length']
  ? T extends readonly [unknown, ...unknown[]] | readonly [...unknown[], unknown]
    ? true
    : false
  : true

/** The type of the copy that comes back for a stored `T`. An object becomes what its `toJSON` returns, or else loses its methods. */
export type Stored<T> = unknown extends T
  ? T
  : T extends StoredAsIs
    ? T
    : T extends ArrayBuffer
      ? Uint8Array
      : T extends {
            /** Returns what is stored instead. */
            toJSON(): infer Json
          }
        ? Stored<Json>
        : T extends readonly unknown[]
          ? IsTuple<T> extends true
            ? { [Index in keyof T]: Stored<T[Index]> }
            : Stored<T[number]>[]
          : {
              [
                Key in keyof T as unknown extends T[Key]
                  ? Key
                  : NonNullable<T[Key]> extends CallableFunction
                    ? [NonNullable<T[Key]>] extends [never]
                      ? Key
                      : never
                    : Key
              ]: Stored<T[Key]>
            }

/** The parts of `T` that cannot be stored, down to the fifth level. A deeper one is refused only when the step returns. */
export type RefusedPartOf<T, Depth extends unknown[] = []> = unknown extends T
  ? never
  : T extends NeverStored
    ? T
    : T extends
          | StoredAsIs
          | ArrayBuffer
          | {
              /** Returns what is stored instead. */
              toJSON(): unknown
            }
      ? never
      : T extends CallableFunction
        ? Depth extends []
          ? T
          : never
        : Depth['length'] extends 5
          ? never
          : RefusedPartOf<T extends readonly unknown[] ? T[number] : T[keyof T], [...Depth, 0]>

/**
 * `Known`, unless `T` is `never` or depends on a type parameter. A plain conditional type would accept nothing in a generic function.
 * But the compiler takes an undecided index for its branch that is not `any`, and `any` selects the index signature.
 */
export type IfKnown<T, Known, Otherwise> = {
  /** The branch for a `T` that is not known. */
  otherwise: Otherwise
  [known: number]: Known
  // oxlint-disable-next-line typescript/no-explicit-any -- No other type has that effect.
}[[T] extends [never] ? 'otherwise' : any]

/** `unknown`, unless a `T` is known to be refused. Then it is a type that no function has, and that names the part. */
export type Storable<T> = IfKnown<
  RefusedPartOf<T>,
  {
    /** The compiler shows this name in its error. */
    readonly 'its result has a part that cannot be stored': RefusedPartOf<T>
  },
  unknown
>

/** `Stored<T>`. Inside a generic function, which cannot know what a copy loses, it counts as `T`. The first branch lets the caller's type infer `T`. */
export type StoredIfKnown<T> = [T] extends [never]
  ? T
  : IfKnown<RefusedPartOf<T> | true, Stored<T>, T>
