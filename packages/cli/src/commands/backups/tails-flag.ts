/** The flag of the commands that copy or restore the data of a service. */
export const tailsFlag = {
  'without-tails': { about: 'leave out the jobs in the tails of queues; default: fail' },
} as const
