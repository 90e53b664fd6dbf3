/**
 * `conclave dump` and `conclave load`: export and import znodes as JSON lines. Both work with Apache ZooKeeper, too.
 */
import type { Unreadable } from 'conclave/backup'
import { reasonOf, UsageError } from '../../configuration/usage.ts'
import { defineCommand } from '../../frame/command.ts'
import { whileResponsive } from '../../frame/silence.ts'
import { asciiJson, printableJson, jsonLine, onOneLine } from '../../text/printable.ts'
import { pathFrom } from '../znodes/walk-flags.ts'
import { progressOn, sourceFrom } from './backup-file.ts'
import { tailsFlag } from './tails-flag.ts'

export const dump = defineCommand({
  name: 'dump',
  about: 'Prints a subtree as lines of JSON, for load',
  form: '[PATH]',
  flags: {
    'skip-unreadable': { about: 'leave out what this session may not read; default: fail' },
    'allow-changes': { about: 'above 32 MiB, continue if znodes change meanwhile; default: fail' },
    ...tailsFlag,
  },
  details: `All lines are from the same moment. Versions, times and TTLs are not in them; a backup has everything.
--timeout limits how long the servers may be silent, not the whole dump. If it fails after its first line, its last line
makes load fail too.`,
  examples: ['dump > all.jsonl', 'dump /app --to old:2181 | conclave load - --to new:2181'],
  async run({ values: [given = '/'], flags, ensemble, limits, screen }) {
    const reader = await ensemble.reader()
    const { dump: dumpFrom } = await import('conclave/backup')
    // On a terminal, the output itself shows the progress.
    const progress = screen.isTerminal ? undefined : progressOn(screen)
    const noteUnreadable = ({ path, count }: Unreadable): void =>
      screen.note(
        `left out ${String(count)} of the children of ${onOneLine(path)}: this session may not read them`,
      )
    const options = {
      onProgress: progress?.show,
      onUnreadable: flags['skip-unreadable'] ? noteUnreadable : undefined,
      onChanged: flags['allow-changes'] ? () => undefined : undefined,
      withoutTails: flags['without-tails'],
    }
    const output = { isBegun: false }
    try {
      await whileResponsive(reader, limits, async (signal) => {
        for await (const lines of dumpFrom(reader, pathFrom(given), { ...options, signal })) {
          signal.throwIfAborted()
          output.isBegun = true
          // Windows PowerShell decodes what it redirects or pipes with the console's code page.
          const escape = screen.isTerminal ? printableJson : asciiJson
          await screen.write(escape(Buffer.from(lines).toString()))
        }
      })
    } catch (error) {
      // Mark the dump as incomplete: a pipe hides the exit code, and truncated output would look valid.
      const last = jsonLine({ incomplete: reasonOf(error) })
      if (output.isBegun) await screen.write(last).catch(() => undefined)
      throw error
    } finally {
      progress?.end()
    }
    return undefined
  },
})

const existingPolicies = ['fail', 'keep', 'replace'] as const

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
    const existing = parseExistingPolicy(flags.existing)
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

function parseExistingPolicy(
  text: string | undefined,
): (typeof existingPolicies)[number] | undefined {
  const policy = existingPolicies.find((one) => one === text)
  if (policy !== undefined || text === undefined) return policy
  throw new UsageError(`--existing is ${text}: expected ${existingPolicies.join(', ')}`)
}
