/** `conclave load`: creates the znodes of a dump, also in Apache ZooKeeper. */
import { UsageError } from '../../configuration/usage.ts'
import { defineCommand } from '../../frame/command.ts'
import { jsonLine } from '../../text/printable.ts'
import { progressOn } from './progress.ts'
import { sourceFrom } from './source-file.ts'

const manners = ['fail', 'keep', 'replace'] as const

export const load = defineCommand({
  name: 'load',
  about: 'Creates the znodes of a dump',
  form: 'FILE',
  flags: {
    'dry-run': { about: 'let the ensemble check each write, and change nothing' },
    existing: { value: 'HOW', about: 'znodes that exist: fail, keep or replace; default: fail' },
  },
  details: `Ephemeral znodes are left out. If it fails, a part may be loaded: correct the cause, and load again with --existing.`,
  examples: ['load all.jsonl --dry-run', 'load all.jsonl --existing keep', 'load - < all.jsonl'],
  isWriting: true,
  async run({ values: [file = ''], flags, ensemble, limits, screen, isJson }) {
    const existing = mannerFrom(flags.existing)
    const session = await ensemble.session()
    const { load: loadInto } = await import('conclave/backup')
    const progress = progressOn(screen)
    const { signal, timeoutMs } = limits
    const options = { signal, timeoutMs, existing, dryRun: flags['dry-run'] }
    const loaded = await loadInto(session, sourceFrom(file, screen), {
      ...options,
      onProgress: progress.show,
    }).finally(progress.end)
    if (Object.values(loaded).every((count) => count === 0)) {
      throw new Error('the dump has no znodes: check that the command which wrote it has succeeded')
    }
    if (isJson) {
      await screen.write(jsonLine(loaded))
      return undefined
    }
    const { created, replaced, kept, ephemerals, quotas } = loaded
    const counts = { created, replaced, kept, 'ephemerals left out': ephemerals, quotas }
    const parts = Object.entries(counts).filter(([what, count]) => count > 0 || what === 'created')
    const text = parts.map(([what, count]) => `${String(count)} ${what}`).join(', ')
    await screen.write(`${flags['dry-run'] ? 'would load: ' : ''}${text}\n`)
    return undefined
  },
})

function mannerFrom(text: string | undefined): (typeof manners)[number] | undefined {
  const manner = manners.find((one) => one === text)
  if (manner !== undefined || text === undefined) return manner
  throw new UsageError(`--existing is ${text}: expected ${manners.join(', ')}`)
}
