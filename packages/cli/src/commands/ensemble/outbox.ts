/** `conclave outbox`: lists or deletes the jobs of transactions that another service has sealed. */
import { UsageError } from '../../configuration/usage.ts'
import { defineCommand } from '../../frame/command.ts'
import { jsonLine, tableOf } from '../../text/printable.ts'
import { pathFrom } from '../znodes/walk-flags.ts'

const jobsPerPage = 1_000

export const outbox = defineCommand({
  name: 'outbox',
  about: "Lists or deletes the jobs that have come with another service's dump",
  form: 'APP',
  flags: { delete: { about: 'deletes them' } },
  details: `APP is the path that the service joins. A job of a transaction waits in the outbox table, sealed with a key of its service.
No other service can read it, or runs it. This shows the oldest ${jobsPerPage} of the jobs that APP has no key for, and never touches its own.
It needs the database's URL as --to.`,
  examples: ['outbox /shop', 'outbox /shop --delete'],
  isWriting: true,
  async run({ values: [app = ''], flags, ensemble, limits, screen, isJson }) {
    const appPath = pathFrom(app)
    const service = ensemble.bucket === undefined ? '' : await ensemble.relaySource()
    if (typeof service === 'string')
      throw new UsageError('outbox needs the URL of the database as --to')
    const { openForeignJobs } = await import('conclave/internal')
    const session = await ensemble.session()
    if ((await session.exists(appPath, limits)) === undefined)
      throw new UsageError(`no app has joined ${appPath}: give the path of join()`)
    using foreign = await openForeignJobs(session, service, appPath)
    const limit = (): AbortSignal =>
      AbortSignal.any([limits.signal, AbortSignal.timeout(limits.timeoutMs)])
    let jobs = await foreign.list(jobsPerPage, limit())
    if (flags.delete) {
      let deleted = 0
      for (; jobs.length > 0; jobs = await foreign.list(jobsPerPage, limit())) {
        await foreign.delete(jobs, limit())
        deleted += jobs.length
      }
      await screen.write(isJson ? jsonLine({ deleted }) : `deleted ${deleted}\n`)
    } else if (isJson)
      await screen.write(jobs.map(({ queue, id }) => jsonLine({ queue, id })).join(''))
    else if (jobs.length === 0) screen.note('no jobs of another service')
    else
      await screen.write(
        tableOf(
          jobs.map(({ queue, id }) => [queue, id]),
          ['QUEUE', 'ID'],
        ),
      )
    return undefined
  },
})
