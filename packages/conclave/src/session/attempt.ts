/** Calls of a session never throw: they return promises that reject. */
import { withCaller } from '@conclave/runtime'

/** Calls `begin` and returns its promise. If `begin` throws, the promise rejects with that error. */
export function attempt<T>(begin: () => Promise<T>): Promise<T> {
  try {
    return withCaller(begin())
  } catch (error) {
    return withCaller(Promise.reject(error as Error))
  }
}
