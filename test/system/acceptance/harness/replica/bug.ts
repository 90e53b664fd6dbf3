/** How a replica ends as after a bug of its application. */

export const exitCodes = { throw: 1, exit: 7 }
export type Crash = keyof typeof exitCodes

/** Ends the process as soon as the current request is answered. */
export function crash(how: Crash): void {
  setImmediate(() => {
    if (how === 'exit') process.exit(exitCodes.exit)
    throw new Error('this crash is part of the test')
  })
}
