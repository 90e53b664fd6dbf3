/** Calls of a session never throw: they return promises that reject. */

/** Calls `begin` and returns its promise. If `begin` throws, the promise rejects with that error. */
export function attempt<T>(begin: () => Promise<T>): Promise<T> {
  try {
    return begin()
  } catch (error) {
    return new Promise((_resolve, reject: (error: Error) => void) => {
      reject(error as Error)
    })
  }
}
